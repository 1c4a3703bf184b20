use std::fs;
use std::path::Path;
use std::time::Duration;

use age::secrecy::ExposeSecret;
use proptest::prelude::*;

use super::*;
use crate::backup::place::Directory;
use crate::cluster::backup::tests::{backup, kept, segment};

fn shelf(root: &Path, keys: Keys) -> Shelf {
    let place = Directory { root: root.into(), disk: None, beside: "/proc".into(), limit: Duration::from_secs(120) };
    Shelf::new(Arc::new(place), keys)
}

fn put(shelf: &Shelf, key: &str) -> String {
    shelf.store(key, 0, |into| Ok(into.write_all(b"rows")?)).unwrap().1
}

#[test]
fn only_what_is_whole_is_a_backup_and_its_logs_stay() {
    let dir = tempfile::tempdir().unwrap();
    let shelf = shelf(dir.path(), Keys::new(&[], None).unwrap());
    shelf.store(&data_key("1", false), 0, |_| bail!("the server died")).unwrap_err();
    for n in [2, 3, 9, 10] {
        put(&shelf, &data_of(&backup(n)));
    }
    fs::write(dir.path().join(about("3")), "{").unwrap();
    [4, 9, 10].into_iter().for_each(|n| shelf.finish(&backup(n)).unwrap());
    kept("9* 9!").iter().for_each(|it| shelf.record("9", it.verified.as_ref().unwrap()).unwrap());
    let Stock { kept: whole, unfinished, unreadable } = shelf.stock().unwrap();
    assert_eq!((whole, unfinished.join(" "), unreadable.join(" ")), (kept("9! 10"), "2".into(), "3 4".into()));

    [(3, 9), (9, 10)].into_iter().for_each(|it| drop(put(&shelf, &key_of(&segment(it)))));
    shelf.remove_unneeded_logs().unwrap();
    assert_eq!(shelf.segments(None).unwrap().len(), 2, "nobody knows which the unreadable ones need");
    unreadable.iter().for_each(|name| shelf.remove(name).unwrap());
    shelf.remove_unneeded_logs().unwrap();
    assert_eq!(shelf.segments(None).unwrap(), [segment((9, 10))]);
}

#[test]
fn a_wrong_key_is_no_damage_and_a_wrong_byte_is() {
    let (dir, key, private) = (tempfile::tempdir().unwrap(), data_key("1", true), age::pq::Identity::generate());
    let with = |identity| shelf(dir.path(), Keys::new(&[private.to_public().to_string()], identity).unwrap());
    let (sum, secret) = (put(&with(None), &key), private.to_string());
    let fetch = |identity| {
        let mut text = String::new();
        let fetched = with(identity).fetch(&key, Some(&sum), |from| Ok(from.read_to_string(&mut text).map(drop)?));
        fetched.map(|()| text).map_err(|e| e.is::<Damaged>())
    };
    assert_eq!([fetch(None), fetch(Some(secret.expose_secret()))], [Err(false), Ok("rows".into())]);
    fs::OpenOptions::new().append(true).open(dir.path().join(&key)).unwrap().write_all(b"x").unwrap();
    assert_eq!(fetch(Some(secret.expose_secret())), Err(true));
    let misplaced = Keys::new(&[secret.expose_secret().into()], None).err().unwrap();
    assert!(!format!("{misplaced:#}").contains(secret.expose_secret()));
}

#[test]
fn a_directory_that_hangs_or_is_not_mounted_is_an_error() {
    let dir = tempfile::tempdir().unwrap();
    let place =
        Directory { root: dir.path().into(), disk: None, beside: "/proc".into(), limit: Duration::from_secs(1) };
    nix::unistd::mkfifo(&dir.path().join("pipe"), nix::sys::stat::Mode::S_IRWXU).unwrap();
    assert!(place.open("pipe").err().unwrap().to_string().contains("nothing has moved"));
    assert!(Directory { disk: Some(dir.path().into()), ..place }.list("full").is_err());
}

proptest! {
    #[test]
    fn a_segment_is_known_by_its_key(after: u32, last: u32, sealed: bool, other in "logs/l/[0-9-]{0,90}.binlog.zst") {
        let segment = Segment { sealed, ..segment((after.into(), last.into())) };
        prop_assert_eq!(segment_of(&key_of(&segment)), Some(segment));
        let _ = segment_of(&other);
    }
}
