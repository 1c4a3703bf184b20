//! Tests of the backup repository on a local directory.

use std::fs;
use std::path::Path;
use std::time::Duration;

use age::secrecy::ExposeSecret;
use proptest::prelude::*;
use protocol::compatibility::FileFormat;
use protocol::frozen_samples::{SampleReader, assert_samples_are_read_exactly, frozen_releases};

use super::*;
use crate::args::RestorePointArgs;
use crate::rebuild::restore_point::RestorePoint;
use crate::repository::authentication::tests::keys;
use crate::repository::manifest::{ReplayFailure, ReplayRecord, TableChecksum, VerificationResult};
use crate::rules::tests::{manifest, segment, stored_backups};
use crate::storage::DirectoryStorage;

/// Returns unencrypted access for the cluster of [`manifest`], with the authentication keys named by `letters`.
pub(crate) fn access(letters: &str) -> RepositoryAccess {
    RepositoryAccess {
        encryption: EncryptionKeys::new(&[], None).unwrap(),
        authentication: keys(letters),
        cluster: Some(manifest(1).cluster),
        claims_ownership: false,
    }
}

pub(crate) fn repository_in(root: &Path, access: RepositoryAccess) -> BackupRepository {
    let storage = DirectoryStorage {
        root: root.into(),
        mount_point: None,
        member_dir: "/proc".into(),
        timeout: Duration::from_secs(120),
    };
    BackupRepository::new(Arc::new(storage), access)
}

fn put_object(repository: &BackupRepository, key: &str) -> String {
    repository.write_object(key, 0, |writer| Ok(writer.write_all(b"rows")?)).unwrap().1
}

fn put_backup(repository: &BackupRepository, manifest: &BackupManifest) -> Result<()> {
    put_object(repository, &data_object_key_from_manifest(manifest));
    repository.write_manifest(manifest)
}

fn put_segment(repository: &BackupRepository, range: (u64, u64)) -> BinlogSegment {
    let BinlogSegment { chain, after, last, .. } = segment(range);
    repository.write_segment(&chain, after, last, 0, |writer| Ok(writer.write_all(b"rows")?)).unwrap()
}

fn names(backups: &[StoredBackup]) -> Vec<&str> {
    backups.iter().map(|stored| stored.manifest.name.as_str()).collect()
}

#[test]
fn only_complete_backups_are_listed_and_their_binlogs_are_kept() {
    let dir = tempfile::tempdir().unwrap();
    let repository = repository_in(dir.path(), access("a"));
    repository.write_object(&data_object_key("1", false), 0, |_| bail!("the server died")).unwrap_err();
    for n in [2, 3, 9, 10] {
        put_object(&repository, &data_object_key_from_manifest(&manifest(n)));
    }
    repository.write_json(&manifest_key("3"), &serde_json::json!({ "format": "unknown" })).unwrap();
    [4, 9, 10].into_iter().for_each(|n| repository.write_manifest(&manifest(n)).unwrap());
    stored_backups("9* 9!")
        .iter()
        .for_each(|item| repository.record_verification("9", item.verification.as_ref().unwrap()).unwrap());
    let BackupInventory { backups: complete, unfinished, unreadable, .. } = repository.inventory().unwrap();
    assert_eq!(
        (complete, unfinished.join(" "), Vec::from_iter(unreadable.keys().cloned()).join(" ")),
        (stored_backups("9! 10"), "2".into(), "3 4".into())
    );

    let [_, needed] = [(3, 9), (9, 10)].map(|range| put_segment(&repository, range));
    let blocked = repository.prune_binlogs().unwrap_err().to_string();
    assert!(blocked.contains("backup 3 was unreadable") && blocked.contains("backup list"), "{blocked}");
    assert_eq!(repository.list_segments(None).unwrap().len(), 2, "unreadable backups may need any segment");
    unreadable.keys().for_each(|name| repository.remove_backup(name).unwrap());
    repository.prune_binlogs().unwrap();
    assert_eq!(repository.list_segments(None).unwrap(), [needed]);
}

#[test]
fn unreadable_manifest_does_not_hide_the_other_backups() {
    let dir = tempfile::tempdir().unwrap();
    let repository = repository_in(dir.path(), access("a"));
    put_backup(&repository, &manifest(9)).unwrap();
    for (name, target) in [("x", "nowhere"), ("y", "backup.json"), ("z", "."), ("$(id)", "nowhere")] {
        fs::create_dir(dir.path().join("full").join(name)).unwrap();
        std::os::unix::fs::symlink(target, dir.path().join(manifest_key(name))).unwrap();
    }
    let BackupInventory { backups, unreadable, unauthenticated, .. } = repository.inventory().unwrap();
    assert_eq!((names(&backups), unauthenticated), (vec!["9"], vec![manifest_key("$(id)")]));
    assert_eq!(Vec::from_iter(unreadable.keys()), ["x", "y", "z"]);
    put_backup(&repository, &manifest(10)).unwrap();
    repository.prune_binlogs().unwrap_err();
}

#[test]
fn files_of_an_unknown_key_are_reported_and_never_pruned() {
    let dir = tempfile::tempdir().unwrap();
    let [old, new, both] = ["a", "b", "ba"].map(|letters| repository_in(dir.path(), access(letters)));
    put_backup(&old, &manifest(3)).unwrap();
    let old_segment = put_segment(&old, (3, 4));
    put_backup(&new, &manifest(9)).unwrap();
    let expired = put_segment(&new, (4, 9));
    let inventory = new.inventory().unwrap();
    assert_eq!((names(&inventory.backups), &inventory.unauthenticated), (vec!["9"], &vec![manifest_key("3")]));
    assert_eq!(names(&both.inventory().unwrap().backups), ["3", "9"]);
    assert_eq!(inventory.next_sequence_number(Timestamp(5_000)), 10);
    assert_eq!(inventory.next_sequence_number(Timestamp(50_000)), 50);

    let blocked = new.prune_binlogs().unwrap_err().to_string();
    assert!(blocked.contains("backup 3 did not match") && blocked.contains("old_keys"), "{blocked}");
    assert_eq!(new.list_segments(None).unwrap(), [expired], "backup 3 may need any segment");
    new.remove_backup("3").unwrap();
    new.prune_binlogs().unwrap();
    let SegmentInventory { segments, unauthenticated } = new.segment_inventory(None).unwrap();
    assert_eq!((segments, unauthenticated), (vec![], vec![segment_object_key(&old_segment)]));
}

#[test]
fn copied_verification_record_neither_counts_nor_hides_later_ones() {
    let dir = tempfile::tempdir().unwrap();
    let repository = repository_in(dir.path(), access("a"));
    let record = |text| stored_backups(text).remove(0).verification.unwrap();
    put_backup(&repository, &manifest(9)).unwrap();
    repository.record_verification("9", &record("9*")).unwrap();
    let copy = "full/9/verified-4294967295.json";
    fs::copy(dir.path().join("full/9/verified-000001.json"), dir.path().join(copy)).unwrap();
    repository.record_verification("9", &record("9!")).unwrap();
    let inventory = repository.inventory().unwrap();
    assert_eq!((inventory.backups, inventory.unauthenticated), (stored_backups("9!"), vec![copy.to_owned()]));
}

#[test]
fn renamed_or_swapped_segment_is_not_used() {
    let dir = tempfile::tempdir().unwrap();
    let repository = repository_in(dir.path(), access("a"));
    let path = |segment: &BinlogSegment| dir.path().join(segment_object_key(segment));
    let [first, second] = [(3, 4), (4, 5)].map(|range| put_segment(&repository, range));
    fs::copy(path(&first), path(&BinlogSegment { last: second.last, ..first.clone() })).unwrap();
    fs::copy(path(&first), path(&BinlogSegment { encrypted: true, ..first.clone() })).unwrap();
    let listed = repository.segment_inventory(None).unwrap();
    assert_eq!((listed.segments.len(), listed.unauthenticated.len()), (2, 2));

    let read = |segment| {
        let text = repository.read_segment(segment, |reader| Ok(io::read_to_string(reader)?));
        text.map_err(|e| e.is::<SegmentUnreadable>())
    };
    fs::copy(path(&first), path(&second)).unwrap();
    assert_eq!([read(&first), read(&second)], [Ok("rows".into()), Err(true)]);
    let consumer_error = repository.read_segment(&first, |_| Err::<(), _>(anyhow!("the disk is full")));
    assert!(!consumer_error.unwrap_err().is::<SegmentUnreadable>());
    // A directory can be opened but not read, like a download that breaks.
    fs::remove_file(path(&second)).and_then(|()| fs::create_dir(path(&second))).unwrap();
    assert_eq!(read(&second), Err(false));
}

#[test]
fn only_the_cluster_of_the_newest_backup_changes_the_repository() {
    let dir = tempfile::tempdir().unwrap();
    let as_cluster = |cluster: Option<&str>, claims_ownership| {
        repository_in(
            dir.path(),
            RepositoryAccess { cluster: cluster.map(Into::into), claims_ownership, ..access("a") },
        )
    };
    let backup_of = |cluster: &str, n| BackupManifest { cluster: cluster.into(), ..manifest(n) };
    let [shop, wiki, reader] = [Some("shop"), Some("wiki"), None].map(|cluster| as_cluster(cluster, false));
    put_backup(&shop, &backup_of("shop", 3)).unwrap();
    let needed_by_shop = put_segment(&shop, (3, 4));
    for refused in [put_backup(&wiki, &backup_of("wiki", 9)), wiki.remove_backup("3"), wiki.prune_binlogs()] {
        assert!(refused.unwrap_err().is::<ForeignRepository>());
    }
    assert!(wiki.inventory().unwrap().backups.is_empty());

    put_backup(&as_cluster(Some("wiki"), true), &backup_of("wiki", 9)).unwrap();
    assert!(shop.prune_binlogs().unwrap_err().is::<ForeignRepository>());
    wiki.prune_binlogs().unwrap();
    assert_eq!(shop.list_segments(None).unwrap(), [needed_by_shop]);
    for (repository, name) in [(shop, "3"), (wiki, "9"), (reader, "9")] {
        assert_eq!(names(&repository.inventory().unwrap().backups), [name]);
    }
}

#[test]
fn link_to_other_files_is_not_treated_as_an_unfinished_backup() {
    let (dir, data) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let repository = repository_in(dir.path(), access("a"));
    put_backup(&repository, &manifest(9)).unwrap();
    fs::write(data.path().join("ibdata1"), "").unwrap();
    std::os::unix::fs::symlink(data.path(), dir.path().join("full/3")).unwrap();
    assert!(repository.inventory().unwrap().unfinished.is_empty());
    repository.remove_backup("3").unwrap();
    assert!(data.path().join("ibdata1").exists());
}

#[test]
fn location_with_a_space_is_not_wrapped() {
    let repository = repository_in(Path::new("/my backups"), access("a"));
    let wrapped = terminal::wrap_indented("", &format!("{} {repository}.", "x".repeat(74)));
    assert!(wrapped.contains("/my backups"), "{wrapped}");
}

#[test]
fn wrong_key_is_not_corruption_but_a_changed_byte_is() {
    let (dir, key, private) = (tempfile::tempdir().unwrap(), data_object_key("1", true), age::pq::Identity::generate());
    let with = |identity| {
        let encryption = EncryptionKeys::new(&[private.to_public().to_string()], identity).unwrap();
        repository_in(dir.path(), RepositoryAccess { encryption, ..access("a") })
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

/// Returns the access of a job without keys of the operator's own.
fn default_access(letters: &str, encrypt: bool) -> RepositoryAccess {
    let plain = access(letters);
    RepositoryAccess { encryption: plain.encryption.with_derived_keys(&keys(letters), encrypt).unwrap(), ..plain }
}

#[test]
fn derived_key_encrypts_and_follows_the_authentication_keys() {
    let dir = tempfile::tempdir().unwrap();
    let plain = put_segment(&repository_in(dir.path(), default_access("a", false)), (3, 4));
    let encrypted = put_segment(&repository_in(dir.path(), default_access("ac", true)), (4, 5));
    assert_eq!([plain.encrypted, encrypted.encrypted], [false, true]);
    let without_authentication =
        |letters| RepositoryAccess { authentication: keys("z").accepting_any_mac(), ..default_access(letters, true) };
    let rows = [
        (default_access("a", true), [true, true], "the same key"),
        (default_access("ba", true), [true, true], "after a rotation"),
        (default_access("a", false), [true, true], "after an opt-out"),
        (without_authentication("b"), [true, false], "another key"),
        (without_authentication("c"), [true, false], "a key that was already old"),
    ];
    for (access, expected, case) in rows {
        let repository = repository_in(dir.path(), access);
        let read = |segment| repository.read_segment(segment, |reader| Ok(io::read_to_string(reader)?));
        assert_eq!(
            [&plain, &encrypted].map(|segment| read(segment).is_ok_and(|text| text == "rows")),
            expected,
            "{case}"
        );
    }
}

/// Stored backups depend on this key, which the guide's script has computed.
#[test]
fn derived_key_is_stable() {
    let dir = tempfile::tempdir().unwrap();
    let segment = put_segment(&repository_in(dir.path(), default_access("a", true)), (3, 4));
    assert!(segment.encrypted);
    let identity = "AGE-SECRET-KEY-PQ-1H5JGSNCPTNYFW24G58G970H9M0Z5J979W9GST7Z26R53HENKQKYQV7SWUW";
    let encryption = EncryptionKeys::new(&[], Some(identity)).unwrap();
    let repository = repository_in(dir.path(), RepositoryAccess { encryption, ..access("a") });
    assert_eq!(repository.read_segment(&segment, |reader| Ok(io::read_to_string(reader)?)).unwrap(), "rows");
}

#[test]
fn names_and_errors_are_stored_only_encrypted_and_the_rest_is_read_without_the_key() {
    let secret = || "salaries".to_owned();
    let manifest = BackupManifest {
        databases: vec![secret()],
        non_innodb_tables: vec![secret()],
        table_checksums: vec![TableChecksum { database: secret(), table: secret(), rows: 1, checksum: 2 }],
        ..manifest(9)
    };
    let replayed_to = segment((3, 4)).last;
    let failure = Some(ReplayFailure::Transaction { id: replayed_to.into(), time: Timestamp(0), reason: secret() });
    let results = [
        VerificationResult::Passed { tables: 1, restore_secs: 1, broken_tables: vec![secret()] },
        VerificationResult::Corrupt { reason: secret() },
    ];
    for result in results {
        let dir = tempfile::tempdir().unwrap();
        let repository = repository_in(dir.path(), default_access("a", true));
        let replay = Some(ReplayRecord { sequence_number: 1, replayed_to, failure: failure.clone(), timing: None });
        let record = VerificationRecord { result, replay, ..stored_backups("9*").remove(0).verification.unwrap() };
        put_backup(&repository, &manifest).unwrap();
        repository.record_verification("9", &record).unwrap();
        for file in ["backup.json", "verified-000001.json"] {
            let text = fs::read_to_string(dir.path().join("full/9").join(file)).unwrap();
            assert!(!text.contains(&secret()), "{text}");
        }
        let whole = StoredBackup { manifest: manifest.clone(), verification: Some(record) };
        assert_eq!(repository.inventory().unwrap().backups, std::slice::from_ref(&whole));
        let [redacted] = repository_in(dir.path(), access("a")).inventory().unwrap().backups.try_into().unwrap();
        assert_eq!(redacted.manifest.databases, ["(encrypted)"]);
        assert_eq!((redacted.is_corrupt(), redacted.manifest.position), (whole.is_corrupt(), manifest.position));
    }
}

#[test]
fn unusable_backup_is_never_overlooked_if_it_may_be_the_newest() {
    type Damage = fn(&Path) -> io::Result<()>;
    let faults: [(&str, Damage); 5] = [
        ("data file is missing", |backup| fs::remove_file(backup.join("data.mbstream.zst"))),
        ("forged, damaged", |backup| fs::write(backup.join("backup.json"), "")),
        ("No such file", |backup| fs::remove_file(backup.join("backup.json"))),
        ("Is a directory", |backup| {
            fs::remove_file(backup.join("backup.json"))?;
            std::os::unix::fs::symlink(".", backup.join("backup.json"))
        }),
        ("could not read its verification", |backup| {
            let key = format!("full/{}/verified-000001.json", backup.file_name().unwrap().display());
            let unknown = keys("a").sign_json(&key, &serde_json::json!({ "version": 7 })).unwrap();
            fs::write(backup.join("verified-000001.json"), unknown)
        }),
    ];
    for (reason, damage) in faults {
        let dir = tempfile::tempdir().unwrap();
        let repository = || repository_in(dir.path(), access("a"));
        for stored in stored_backups("3* 5*") {
            put_backup(&repository(), &stored.manifest).unwrap();
            repository().record_verification(&stored.manifest.name, &stored.verification.unwrap()).unwrap();
        }
        damage(&dir.path().join("full/5")).unwrap();
        let inventory = repository().inventory().unwrap();
        let error = inventory.backups_up_to_newest().unwrap_err().to_string();
        assert!(error.contains("backup 5 may be the newest") && error.contains(reason), "{error}");
        let error = RestorePoint::from_args(&repository(), &RestorePointArgs::default(), None).unwrap_err().to_string();
        assert!(error.contains("backup 5") && error.contains(reason), "{error}");
        assert!(inventory.unfinished.is_empty(), "{reason}: the next backup would delete it");
        repository().prune_binlogs().unwrap_err();

        put_backup(&repository(), &manifest(7)).unwrap();
        assert_eq!(names(repository().inventory().unwrap().backups_up_to_newest().unwrap()), ["3", "7"]);
        put_backup(&repository(), &BackupManifest { finished_at: Timestamp(u64::MAX), ..manifest(8) }).unwrap();
        assert!(repository().inventory().unwrap().backups_up_to_newest().is_err(), "a wrong clock has named 8");
    }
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

#[test]
fn manifests_and_verifications_of_every_release_are_read_exactly() {
    fn reader<T: Serialize + serde::de::DeserializeOwned>(name: &str, format: FileFormat) -> (String, SampleReader) {
        let read = move |sample: &serde_json::Value| {
            let content: T = format.decode(sample.to_string().as_bytes()).map_err(|error| error.to_string())?;
            Ok(serde_json::to_value(format.wrap(content)).unwrap())
        };
        (format!("backup/{name}.jsonl"), Box::new(read))
    }
    assert_samples_are_read_exactly(&BTreeMap::from([
        reader::<BackupManifest>("manifest", MANIFEST_FORMAT),
        reader::<VerificationRecord>("verification", VERIFICATION_FORMAT),
    ]));
}

#[test]
fn backup_and_binlogs_of_every_release_are_authenticated_and_decrypted() {
    assert!(frozen_releases()[..2].iter().all(|release| release.join("backup/repository").exists()));
    for dir in frozen_releases()
        .into_iter()
        .map(|release| release.join("backup"))
        .filter(|dir| dir.join("repository").exists())
    {
        let keys: serde_json::Value = serde_json::from_slice(&fs::read(dir.join("keys.json")).unwrap()).unwrap();
        let authentication = AuthenticationKeys::new(keys["authentication_key"].as_str().unwrap(), []).unwrap();
        let access = RepositoryAccess {
            encryption: EncryptionKeys::new(&[], keys["identity"].as_str())
                .and_then(|encryption| encryption.with_derived_keys(&authentication, true))
                .unwrap(),
            authentication,
            cluster: None,
            claims_ownership: false,
        };
        let repository = repository_in(&dir.join("repository"), access);
        let (inventory, segments) = repository.inventory_with_segments().unwrap();
        let [backup] = inventory.backups.as_slice() else { panic!("{inventory:?}") };
        assert!(backup.verified_restore_secs().is_some() && !segments.is_empty());
        let drain = |content: &mut dyn Read| Ok(io::copy(content, &mut io::sink()).map(drop)?);
        let manifest = &backup.manifest;
        repository.read_object(&data_object_key_from_manifest(manifest), Some(&manifest.sha256), drain).unwrap();
        segments.iter().for_each(|segment| repository.read_segment(segment, drain).unwrap());
    }
}

#[test]
fn backup_of_a_later_release_is_kept_and_names_both_releases() {
    for file in ["backup.json", "verified-000001.json"] {
        let dir = tempfile::tempdir().unwrap();
        let repository = repository_in(dir.path(), access("a"));
        put_backup(&repository, &manifest(1)).unwrap();
        let (key, later) =
            (format!("full/1/{file}"), serde_json::json!({ "version": 2, "release": "7.0.0", "content": {} }));
        fs::write(dir.path().join(&key), repository.access.authentication.sign_json(&key, &later).unwrap()).unwrap();
        let inventory = repository_in(dir.path(), access("a")).inventory().unwrap();
        assert!(inventory.backups.is_empty() && inventory.has_manifest("1"));
        put_backup(&repository, &manifest(0)).unwrap();
        for backup in [Some("1".to_owned()), None] {
            let (repository, args) =
                (repository_in(dir.path(), access("a")), RestorePointArgs { backup, ..Default::default() });
            let error = RestorePoint::from_args(&repository, &args, None).unwrap_err().to_string();
            assert!(error.contains("does not understand what release 7.0.0 wrote"), "{error}");
        }
    }
}
