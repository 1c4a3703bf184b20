//! Builds the `object_store` client for each cloud. Everything else in [`super::CloudStorage`] is shared.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use host::agent_api::tls;
use object_store::aws::{AmazonS3Builder, AwsCredentialProvider, Checksum};
use object_store::azure::{AzureCredentialProvider, MicrosoftAzureBuilder};
use object_store::{Attribute, Attributes, BackoffConfig, Certificate, ClientOptions, ObjectStore, RetryConfig};

use super::transport::RepeatingConnector;
use crate::storage::config::{AddressingStyle, AzureConfig, S3Config};

/// A client for one S3 bucket or Azure container.
#[derive(Debug, Clone)]
pub struct Bucket {
    pub(super) client: Arc<dyn ObjectStore>,
    pub(super) credentials: CloudCredentials,
    /// Name of the service in error messages.
    pub(super) service: &'static str,
    /// Identifies the bucket in messages, for example `s3://backups`.
    pub(super) url: String,
    pub(super) prefix: String,
    /// Attributes to set on every new object.
    pub(super) attributes: Attributes,
}

/// The client's source of credentials, which caches them.
#[derive(Debug, Clone)]
pub(super) enum CloudCredentials {
    S3(AwsCredentialProvider),
    Azure(AzureCredentialProvider),
}

impl CloudCredentials {
    pub(super) async fn fetch(&self) -> object_store::Result<()> {
        match self {
            CloudCredentials::S3(provider) => provider.get_credential().await.map(drop),
            CloudCredentials::Azure(provider) => provider.get_credential().await.map(drop),
        }
    }

    /// Says what failed if [`Self::fetch`] does. Only a lookup from the VM can fail.
    pub(super) fn failure_text(&self) -> &'static str {
        match self {
            CloudCredentials::S3(_) => {
                "could not get credentials from the VM's instance profile, which is used without s3.access_key_id"
            }
            CloudCredentials::Azure(_) => {
                "could not get credentials from the VM's managed identity, which is used without azure.account_key"
            }
        }
    }
}

impl Bucket {
    pub fn s3(config: &S3Config, timeout: Duration) -> Result<Bucket> {
        Bucket::s3_from(AmazonS3Builder::new(), config, timeout)
    }

    pub fn azure(config: &AzureConfig, timeout: Duration) -> Result<Bucket> {
        Bucket::azure_from(MicrosoftAzureBuilder::new(), config, timeout)
    }

    pub(super) fn s3_from(base: AmazonS3Builder, config: &S3Config, timeout: Duration) -> Result<Bucket> {
        let mut builder = base
            .with_bucket_name(&config.bucket)
            .with_region(&config.region)
            .with_virtual_hosted_style_request(config.addressing_style == AddressingStyle::Virtual)
            .with_disable_bulk_delete(!config.bulk_delete)
            .with_client_options(client_options(config.ca.as_deref())?)
            .with_http_connector(RepeatingConnector { timeout })
            .with_retry(retry_config(timeout));
        if let Some(endpoint) = config.endpoint.as_deref().map(without_trailing_slash) {
            builder = builder.with_endpoint(match config.addressing_style {
                AddressingStyle::Path => endpoint.to_owned(),
                // `object_store` adds the bucket only to Amazon's own host names.
                AddressingStyle::Virtual => endpoint.replacen("://", &format!("://{}.", config.bucket), 1),
            });
        }
        if let (Some(id), Some(secret)) = (&config.access_key_id, &config.secret_access_key) {
            builder = builder.with_access_key_id(id).with_secret_access_key(secret.reveal());
        }
        if config.upload_checksums {
            builder = builder.with_checksum_algorithm(Checksum::SHA256);
        }
        if let Some(encryption) = &config.server_side_encryption {
            builder = builder.with_config("aws_server_side_encryption".parse()?, encryption);
        }
        if let Some(key_id) = &config.kms_key_id {
            builder = builder.with_sse_kms_encryption(key_id);
        }
        let client = builder.build().context("could not configure the S3 client")?;
        Ok(Bucket {
            credentials: CloudCredentials::S3(Arc::clone(client.credentials())),
            client: Arc::new(client),
            service: "S3",
            url: format!("s3://{}", config.bucket),
            prefix: config.prefix.clone(),
            attributes: config.storage_class.iter().map(|class| (Attribute::StorageClass, class.clone())).collect(),
        })
    }

    pub(super) fn azure_from(base: MicrosoftAzureBuilder, config: &AzureConfig, timeout: Duration) -> Result<Bucket> {
        let mut builder = base
            .with_account(&config.account)
            .with_container_name(&config.container)
            .with_client_options(client_options(config.ca.as_deref())?)
            .with_http_connector(RepeatingConnector { timeout })
            .with_retry(retry_config(timeout));
        if let Some(endpoint) = &config.endpoint {
            builder = builder.with_endpoint(without_trailing_slash(endpoint).to_owned());
        }
        if let Some(key) = &config.account_key {
            builder = builder.with_access_key(key.reveal());
        }
        if let Some(id) = &config.client_id {
            builder = builder.with_client_id(id);
        }
        let client = builder.build().context("could not configure the Azure client")?;
        Ok(Bucket {
            credentials: CloudCredentials::Azure(Arc::clone(client.credentials())),
            client: Arc::new(client),
            service: "Azure",
            url: format!("azure://{}/{}", config.account, config.container),
            prefix: config.prefix.clone(),
            attributes: Attributes::new(),
        })
    }
}

fn client_options(ca: Option<&str>) -> Result<ClientOptions> {
    tls::install_crypto_provider();
    // Downloads have no overall timeout. Each chunk has its own instead.
    let options = ClientOptions::new().with_timeout_disabled().with_allow_http(true);
    let authorities = Certificate::from_pem_bundle(ca.unwrap_or_default().as_bytes())?;
    Ok(authorities.into_iter().fold(options, ClientOptions::with_root_certificate))
}

/// Returns the retry settings for a cloud client. Only time ends the retries: the library's ten would take about three
/// seconds. With the default `timeout`, they last for a minute, with pauses of one to five seconds.
fn retry_config(timeout: Duration) -> RetryConfig {
    let backoff = BackoffConfig { init_backoff: timeout / 120, max_backoff: timeout / 24, base: 2.0 };
    // A retry reuses the request's signature, which expires.
    RetryConfig { backoff, max_retries: usize::MAX, retry_timeout: (timeout / 2).min(Duration::from_secs(240)) }
}

fn without_trailing_slash(url: &str) -> &str {
    url.trim_end_matches('/')
}
