//! The values with which the local server starts.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result};
use host::config::MariaDbConfig;
use host::files::write_atomically;
use host::mariadbd::option_file::parse_server_options;
use host::mariadbd::sizing;
use host::mariadbd::variables::{ServerVariable, VariableType};

use crate::names::option_name;

#[derive(Debug, Default)]
pub(crate) struct StartOptions {
    /// The options of `my.cnf`.
    rendered: BTreeMap<String, String>,
    /// The sizes that follow the VM, which `my.cnf` overrides.
    sized: BTreeMap<String, String>,
    /// The numbers that the running server started with. It derives some from other options and from the VM's limits.
    started: BTreeMap<String, String>,
    /// The options that come from `additional_my_cnf`.
    pub additional: BTreeSet<String>,
}

impl StartOptions {
    pub fn load(server: &MariaDbConfig) -> Result<StartOptions> {
        let mut options = StartOptions { started: read_started(server), ..StartOptions::default() };
        let sizes = server.defaults_file.with_file_name(sizing::OPTION_FILE);
        for (path, values) in [(&sizes, &mut options.sized), (&server.defaults_file, &mut options.rendered)] {
            let text = fs::read_to_string(path).with_context(|| format!("could not read {}", path.display()))?;
            for option in parse_server_options(&text).iter().filter(|option| option.is_read_by(server.series)) {
                let name = option_name(option.name);
                options.additional.extend(option.is_additional.then(|| name.clone()));
                values.insert(name, option.value.replace("\\\"", "\"").replace("\\\\", "\\"));
            }
        }
        Ok(options)
    }

    /// Returns the option's value in the manifest, which is the same on all members.
    pub fn in_manifest(&self, option: &str) -> Option<&str> {
        self.rendered.get(option).map(String::as_str)
    }

    /// Returns `None` if the server starts with its own default.
    pub fn at_start(&self, option: &str) -> Option<&str> {
        [&self.started, &self.rendered, &self.sized].into_iter().find_map(|it| it.get(option)).map(String::as_str)
    }
}

/// Records the numbers of a server that has just started. A number that has been set since keeps its earlier record.
pub(crate) fn record_started(server: &MariaDbConfig, variables: &BTreeMap<String, ServerVariable>) {
    let mut started = read_started(server);
    let is_untouched_number = |it: &ServerVariable| {
        it.is_dynamic && !it.is_set_at_runtime && matches!(it.value_type, VariableType::Integer { .. })
    };
    let numbers = variables.iter().filter(|(_, it)| is_untouched_number(it));
    started.extend(numbers.map(|(name, it)| (option_name(name), it.value.clone())));
    // A full disk must not keep the member out of service. `unset` then takes the options' values.
    let _ = write_atomically(&started_file(server), serde_json::json!(started).to_string().as_bytes(), 0o600);
}

/// The file is missing until the server has first been Synced.
fn read_started(server: &MariaDbConfig) -> BTreeMap<String, String> {
    fs::read(started_file(server)).ok().and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default()
}

fn started_file(server: &MariaDbConfig) -> PathBuf {
    server.socket.with_file_name("start-values.json")
}
