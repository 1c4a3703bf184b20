//! Tests of the backup repository on a local directory.

use std::fs;
use std::path::Path;
use std::time::Duration;

use age::secrecy::ExposeSecret;
use proptest::prelude::*;

use super::*;
use crate::rules::tests::{manifest, segment, stored_backups};
use crate::storage::DirectoryStorage;

fn repository_in(root: &Path, keys: EncryptionKeys) -> BackupRepository {
    let storage = DirectoryStorage {
        root: root.into(),
        mount_point: None,
        member_dir: "/proc".into(),
        timeout: Duration::from_secs(120),
    };
    BackupRepository::new(Arc::new(storage), keys)
}

fn put_object(repository: &BackupRepository, key: &str) -> String {
    repository.write_object(key, 0, |writer| Ok(writer.write_all(b"rows")?)).unwrap().1
}

#[test]
fn only_complete_backups_are_listed_and_their_binlogs_are_kept() {
    let dir = tempfile::tempdir().unwrap();
    let repository = repository_in(dir.path(), EncryptionKeys::new(&[], None).unwrap());
    repository.write_object(&data_object_key("1", false), 0, |_| bail!("the server died")).unwrap_err();
    for n in [2, 3, 9, 10] {
        put_object(&repository, &data_object_key_from_manifest(&manifest(n)));
    }
    fs::write(dir.path().join(manifest_key("3")), "{").unwrap();
    [4, 9, 10].into_iter().for_each(|n| repository.write_manifest(&manifest(n)).unwrap());
    stored_backups("9* 9!")
        .iter()
        .for_each(|item| repository.record_verification("9", item.verification.as_ref().unwrap()).unwrap());
    let BackupInventory { backups: complete, unfinished, unreadable } = repository.inventory().unwrap();
    assert_eq!(
        (complete, unfinished.join(" "), unreadable.join(" ")),
        (stored_backups("9! 10"), "2".into(), "3 4".into())
    );

    [(3, 9), (9, 10)].into_iter().for_each(|item| drop(put_object(&repository, &segment_object_key(&segment(item)))));
    repository.prune_binlogs().unwrap();
    assert_eq!(repository.list_segments(None).unwrap().len(), 2, "unreadable backups may need any segment");
    unreadable.iter().for_each(|name| repository.remove_backup(name).unwrap());
    repository.prune_binlogs().unwrap();
    assert_eq!(repository.list_segments(None).unwrap(), [segment((9, 10))]);
}

#[test]
fn wrong_key_is_not_corruption_but_a_changed_byte_is() {
    let (dir, key, private) = (tempfile::tempdir().unwrap(), data_object_key("1", true), age::pq::Identity::generate());
    let with = |identity| {
        repository_in(dir.path(), EncryptionKeys::new(&[private.to_public().to_string()], identity).unwrap())
    };
    let (sum, secret) = (put_object(&with(None), &key), private.to_string());
    let fetch = |identity| {
        let mut text = String::new();
        let fetched =
            with(identity).read_object(&key, Some(&sum), |reader| Ok(reader.read_to_string(&mut text).map(drop)?));
        fetched.map(|()| text).map_err(|e| e.is::<CorruptBackupError>())
    };
    assert_eq!([fetch(None), fetch(Some(secret.expose_secret()))], [Err(false), Ok("rows".into())]);
    fs::OpenOptions::new().append(true).open(dir.path().join(&key)).unwrap().write_all(b"x").unwrap();
    assert_eq!(fetch(Some(secret.expose_secret())), Err(true));
    let misplaced = EncryptionKeys::new(&[secret.expose_secret().into()], None).err().unwrap();
    assert!(!format!("{misplaced:#}").contains(secret.expose_secret()));
}

#[test]
fn hung_or_unmounted_directory_is_an_error() {
    let dir = tempfile::tempdir().unwrap();
    let storage = DirectoryStorage {
        root: dir.path().into(),
        mount_point: None,
        member_dir: "/proc".into(),
        timeout: Duration::from_secs(1),
    };
    nix::unistd::mkfifo(&dir.path().join("pipe"), nix::sys::stat::Mode::S_IRWXU).unwrap();
    assert!(storage.open("pipe").err().unwrap().to_string().contains("no progress"));
    assert!(DirectoryStorage { mount_point: Some(dir.path().into()), ..storage }.list("full").is_err());
}

proptest! {
    #[test]
    fn segment_key_round_trips(after: u32, last: u32, encrypted: bool, other in "logs/l/[0-9-]{0,90}.binlog.zst") {
        let segment = BinlogSegment { encrypted, ..segment((after.into(), last.into())) };
        prop_assert_eq!(parse_segment_key(&segment_object_key(&segment)), Some(segment));
        let _ = parse_segment_key(&other);
    }
}
