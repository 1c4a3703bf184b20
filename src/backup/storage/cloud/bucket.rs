//! Builds the `object_store` client for each cloud. Everything else in [`super::CloudStorage`] is shared.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use host::agent_api::tls;
use object_store::aws::{AmazonS3Builder, Checksum};
use object_store::azure::MicrosoftAzureBuilder;
use object_store::{Attribute, Attributes, Certificate, ClientOptions, ObjectStore, RetryConfig};

use crate::storage::config::{AddressingStyle, AzureConfig, S3Config};

/// A client for one S3 bucket or Azure container.
#[derive(Debug, Clone)]
pub struct Bucket {
    pub(super) client: Arc<dyn ObjectStore>,
    /// Name of the service in error messages.
    pub(super) service: &'static str,
    /// Identifies the bucket in messages, for example `s3://backups`.
    pub(super) url: String,
    pub(super) prefix: String,
    /// Attributes to set on every new object.
    pub(super) attributes: Attributes,
}

impl Bucket {
    pub fn s3(config: &S3Config, timeout: Duration) -> Result<Bucket> {
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(&config.bucket)
            .with_region(&config.region)
            .with_virtual_hosted_style_request(config.addressing_style == AddressingStyle::Virtual)
            .with_disable_bulk_delete(!config.bulk_delete)
            .with_client_options(client_options(config.ca.as_deref())?)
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
        Ok(Bucket {
            client: Arc::new(builder.build().context("could not configure the S3 client")?),
            service: "S3",
            url: format!("s3://{}", config.bucket),
            prefix: config.prefix.clone(),
            attributes: config.storage_class.iter().map(|class| (Attribute::StorageClass, class.clone())).collect(),
        })
    }

    pub fn azure(config: &AzureConfig, timeout: Duration) -> Result<Bucket> {
        let mut builder = MicrosoftAzureBuilder::new()
            .with_account(&config.account)
            .with_container_name(&config.container)
            .with_client_options(client_options(config.ca.as_deref())?)
            .with_retry(retry_config(timeout));
        if let Some(endpoint) = &config.endpoint {
            builder = builder.with_endpoint(without_trailing_slash(endpoint).to_owned());
        }
        if let Some(key) = &config.account_key {
            builder = builder.with_access_key(key.reveal());
        }
        Ok(Bucket {
            client: Arc::new(builder.build().context("could not configure the Azure client")?),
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

/// Returns the retry settings for a cloud client. Retries end before `timeout`, so that the operator sees the store's
/// error instead of a timeout.
fn retry_config(timeout: Duration) -> RetryConfig {
    RetryConfig { retry_timeout: timeout / 2, ..RetryConfig::default() }
}

fn without_trailing_slash(url: &str) -> &str {
    url.trim_end_matches('/')
}
