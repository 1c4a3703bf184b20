//! The `storage` section of `galera-backup.yml`, which selects one back end.

use std::path::PathBuf;

use host::config::Secret;
use serde::Deserialize;

/// The back end that holds the repository.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StorageConfig {
    Directory(DirectoryConfig),
    S3(S3Config),
    Azure(AzureConfig),
}

/// A directory on a disk or network share.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DirectoryConfig {
    pub path: PathBuf,
    /// Mount point that contains `path`. The directory is not used unless this is mounted.
    pub mounted_at: PathBuf,
}

/// A bucket in Amazon S3 or in an S3-compatible object store.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct S3Config {
    pub bucket: String,
    /// Key prefix within the bucket; may be empty.
    pub prefix: String,
    /// URL of the S3 service, without the bucket; `None` for Amazon S3.
    pub endpoint: Option<String>,
    pub region: String,
    /// S3 access key. If `None`, credentials come from the VM's instance profile.
    pub access_key_id: Option<String>,
    pub secret_access_key: Option<Secret>,
    /// CA certificates in PEM format, trusted in addition to the system's.
    pub ca: Option<String>,
    pub addressing_style: AddressingStyle,
    /// Sends a SHA-256 checksum with each upload, which Amazon S3 requires for objects under object lock.
    pub upload_checksums: bool,
    /// Deletes with `DeleteObjects` requests instead of one `DeleteObject` request per object.
    pub bulk_delete: bool,
    /// Value of the `x-amz-server-side-encryption` header; `None` uses the bucket's default.
    pub server_side_encryption: Option<String>,
    pub kms_key_id: Option<String>,
    /// Value of the `x-amz-storage-class` header; `None` uses the store's default.
    pub storage_class: Option<String>,
}

/// The part of an S3 URL that names the bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AddressingStyle {
    /// The bucket is in the URL's path: `https://HOST/BUCKET/KEY`.
    Path,
    /// The bucket is in the host name: `https://BUCKET.HOST/KEY`.
    Virtual,
}

/// A container in Azure Blob Storage.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AzureConfig {
    pub account: String,
    pub container: String,
    /// Name prefix within the container; may be empty.
    pub prefix: String,
    /// URL of the account's Blob service; `None` for Azure's public cloud.
    pub endpoint: Option<String>,
    /// Access key of the Azure storage account. If `None`, credentials come from the VM's managed identity.
    pub account_key: Option<Secret>,
    /// Client ID of the managed identity; `None` lets Azure choose one.
    pub client_id: Option<String>,
    /// CA certificates in PEM format, trusted in addition to the system's.
    pub ca: Option<String>,
}

impl StorageConfig {
    /// Returns the first invalid setting, named like the job's property.
    pub(crate) fn validation_error(&self) -> Option<String> {
        match self {
            StorageConfig::Directory(directory) => directory.validation_error(),
            StorageConfig::S3(s3) if s3.access_key_id.is_some() != s3.secret_access_key.is_some() => {
                Some("s3: access_key_id and secret_access_key must be set together".into())
            }
            StorageConfig::S3(s3) => endpoint_error("s3", s3.endpoint.as_deref()?),
            StorageConfig::Azure(azure) => endpoint_error("azure", azure.endpoint.as_deref()?),
        }
    }
}

impl DirectoryConfig {
    fn validation_error(&self) -> Option<String> {
        let (path, disk) = (self.path.display(), self.mounted_at.display());
        if !self.path.is_absolute() {
            Some(format!("directory: expected an absolute path, found {path}"))
        } else if !self.path.starts_with(&self.mounted_at) {
            Some(format!("directory: expected a path below mounted_at ({disk}), found {path}"))
        } else {
            None
        }
    }
}

fn endpoint_error(back_end: &str, endpoint: &str) -> Option<String> {
    let is_valid = reqwest::Url::parse(endpoint).is_ok_and(|url| ["http", "https"].contains(&url.scheme()));
    (!is_valid).then(|| format!("{back_end}.endpoint: expected a URL that begins with https or http"))
}
