//! Scratch files for code that reads its input from a path.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use host::config::MemberConfig;
use serde_json::{Value, json};

/// Returns this process's scratch directory. Other users must not have write access to it, because the programs refuse
/// such a configuration when they run as root.
pub fn scratch_dir() -> &'static Path {
    static DIR: OnceLock<PathBuf> = OnceLock::new();
    DIR.get_or_init(|| {
        // `ci/test fuzz` sets FUZZ_DIR, on tmpfs if possible, and removes the directory afterwards.
        let default_dir = || std::env::temp_dir().join(format!("galera-fuzz.{}", std::process::id()));
        let dir = std::env::var_os("FUZZ_DIR").map_or_else(default_dir, PathBuf::from);
        fs::create_dir_all(&dir).expect("create a directory");
        dir
    })
}

/// Writes a file in the scratch directory and returns its path.
pub fn write_file(name: &str, content: &[u8]) -> PathBuf {
    let path = scratch_dir().join(name);
    fs::write(&path, content).expect("write a file");
    path
}

pub fn remove_file(name: &str) {
    let _ = fs::remove_file(scratch_dir().join(name));
}

/// Returns the configuration of member `mysql/0`, with all paths in the scratch directory and the given agent port and
/// password.
pub fn member_config(port: u16, password: &str) -> MemberConfig {
    let mut member: Value =
        serde_json::from_str(include_str!("../../../../spec/golden/member.json")).expect("the golden file is JSON");
    member["instance"] = json!("mysql/0");
    // Nothing listens on the peers' loopback addresses, so connections to them fail immediately.
    for (n, entry) in member["cluster"]["members"].as_array_mut().into_iter().flatten().enumerate() {
        entry["address"] = json!(format!("127.0.0.{}", n + 1));
    }
    member["agents"] = json!({ "port": port, "username": "fuzz", "password": password });
    for (section, name) in [("mariadb", "data_dir"), ("paths", "state_dir"), ("paths", "tmp_dir"), ("paths", "log_dir")]
    {
        let path = scratch_dir().join(name);
        fs::create_dir_all(&path).expect("create a directory");
        member[section][name] = json!(path);
    }
    let config = scratch_dir().join("config");
    fs::create_dir_all(&config).expect("create a directory");
    member["paths"]["run_dir"] = json!(scratch_dir());
    for (name, file) in [("socket", "none.sock"), ("error_log", "error.log"), ("defaults_file", "config/my.cnf")] {
        member["mariadb"][name] = json!(scratch_dir().join(file));
    }
    if let Some(fields) = member.as_object_mut() {
        fields.remove("hooks");
    }
    serde_json::from_value(member).expect("parse the member configuration")
}
