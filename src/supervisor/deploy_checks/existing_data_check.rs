//! Refuses a start after which existing data would seem to be gone, although the cluster is healthy.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Result, bail};
use host::files::disk_usage::readable_entries;

/// The data directories of other releases on the persistent disk, each with that release.
const PREDECESSORS: [(&str, &str); 2] = [("pxc-mysql", "pxc-release"), ("mysql", "cf-mysql-release")];

/// Fails if an empty `data_dir` is about to be created on a `disk` that has the data of another release.
pub fn ensure_no_predecessor_data(disk: &Path, data_dir: &Path) -> Result<()> {
    if readable_entries(data_dir).next().is_some() {
        return Ok(());
    }
    for (name, release) in PREDECESSORS {
        let dir = disk.join(name);
        let has_files = match fs::read_dir(&dir) {
            Ok(mut entries) => entries.next().is_some(),
            Err(error) => error.kind() == ErrorKind::PermissionDenied,
        };
        if has_files {
            bail!(
                "{} has the data of {release}, which this release does not convert. An empty database would start \
                 beside it. Deploy the previous manifest again, and migrate to a new deployment: see \
                 `galera-ctl runbook from-{release}`. If that data is not needed, rename the directory",
                dir.display()
            );
        }
    }
    Ok(())
}

/// Fails if `data_dir` has a database or table that a server with `lower_case_table_names = 1` would not find.
pub fn ensure_names_are_lower_case(data_dir: &Path) -> Result<()> {
    let Some(name) = find_name_with_capital(data_dir) else { return Ok(()) };
    bail!(
        "lower_case_table_names = 1 would hide {}, and any other name with a capital letter. Remove the option from \
         additional_my_cnf, and deploy again. To use it, first rename those databases and tables",
        name.escape_debug()
    )
}

/// MariaDB encodes other letters than ASCII so that a capital one has a capital in its file name too.
fn find_name_with_capital(data_dir: &Path) -> Option<String> {
    let has_capital = |name: &str| name.chars().any(|c| c.is_ascii_uppercase());
    readable_entries(data_dir).filter(|entry| entry.path().is_dir()).find_map(|entry| {
        let database = entry.file_name().to_string_lossy().into_owned();
        if has_capital(&database) && !database.starts_with(['.', '#']) {
            return Some(format!("database {database}"));
        }
        readable_entries(&entry.path()).find_map(|file| {
            let file = file.file_name().to_string_lossy().into_owned();
            let table = file.strip_suffix(".frm")?;
            (has_capital(table) && !table.starts_with('#')).then(|| format!("table {database}.{table}"))
        })
    })
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    fn disk_with(files: &[&str]) -> tempfile::TempDir {
        let disk = tempfile::tempdir().unwrap();
        for file in files {
            let (dir, name) = file.rsplit_once('/').unwrap();
            fs::create_dir_all(disk.path().join(dir)).unwrap();
            if !name.is_empty() {
                fs::write(disk.path().join(file), "").unwrap();
            }
        }
        disk
    }

    #[test]
    fn only_an_empty_start_beside_the_files_of_another_release_is_refused() {
        let rows: [(&[&str], _); 5] = [
            (&["pxc-mysql/ibdata1"], Some("runbook from-pxc-release")),
            (&["mysql/ibdata1", "data/"], Some("runbook from-cf-mysql-release")),
            (&["pxc-mysql/ibdata1", "data/ibdata1"], None),
            (&["pxc-mysql/"], None),
            (&[], None),
        ];
        check_all_rows(rows, |(files, expected)| {
            let disk = disk_with(files);
            let refusal = ensure_no_predecessor_data(disk.path(), &disk.path().join("data")).err();
            assert_eq!(refusal.is_some(), expected.is_some(), "{files:?}");
            assert!(refusal.zip(expected).is_none_or(|(error, text)| error.to_string().contains(text)));
        });
    }

    #[test]
    fn capitals_count_only_in_the_names_of_databases_and_tables() {
        let rows: [(&[&str], _); 4] = [
            (&["shop/Orders.frm"], Some("table shop.Orders")),
            (&["Shop/db.opt"], Some("database Shop")),
            (&["shop/@0Kpfel.frm"], Some("table shop.@0Kpfel")),
            (&["mysql/db.MAI", "shop/t#P#p0.ibd", "shop/t.frm", "shop/t.TRG", "./GRA_1_2.log"], None),
        ];
        check_all_rows(rows, |(files, expected)| {
            assert_eq!(find_name_with_capital(disk_with(files).path()).as_deref(), expected);
        });
    }
}
