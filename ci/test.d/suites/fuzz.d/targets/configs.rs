//! Fuzzes the configuration loaders. An error must name the file and must not reveal a password.

#![no_main]

use agent::config::AgentConfig;
use cli::arbitrator::config::ArbitratorConfig;
use proxy::config::ProxyConfig;
use fuzz::{SECRET, disk, mutate, split_input};
use host::config::{BootstrapConfig, Config, ConfigError, MemberConfig, SeedConfig, load};
use libfuzzer_sys::{Corpus, fuzz_mutator, fuzz_target};

const KINDS: &[&str] = &["member", "agent", "proxy", "arbitrator", "seed", "bootstrap"];

fuzz_mutator!(|data: &mut [u8], size: usize, max_size: usize, seed: u32| {
    mutate::mutate(data, size, max_size, seed, KINDS)
});

fuzz_target!(|data: &[u8]| -> Corpus {
    let Some((kind, content)) = split_input(data) else { return Corpus::Reject };
    match kind {
        "member" => drop(load_config::<MemberConfig>(content).map(|config| check_member(&config))),
        "agent" => drop(load_config::<AgentConfig>(content)),
        "proxy" => drop(load_config::<ProxyConfig>(content)),
        "arbitrator" => {
            if let Some(config) = load_config::<ArbitratorConfig>(content) {
                assert!(config.own_arbitrator().is_some());
            }
        }
        "seed" => drop(load_config::<SeedConfig>(content)),
        "bootstrap" => drop(load_config::<BootstrapConfig>(content)),
        _ => return Corpus::Reject,
    }
    Corpus::Keep
});

/// Writes `content` to a file and loads it the way the programs do.
fn load_config<C: Config>(content: &[u8]) -> Option<C> {
    let path = disk::write_file("config.yml", content);
    load::<C>(&path).map_err(|e| check_error(&e)).ok()
}

/// Every password in the seeds is `SECRET`, so a leak is easy to detect.
fn check_error(error: &ConfigError) {
    let error = error.to_string();
    let file = format!("configuration {}: ", disk::scratch_dir().join("config.yml").display());
    let detail = error.strip_prefix(&file).filter(|detail| !detail.trim().is_empty());
    assert!(
        detail.is_some_and(|detail| !reveals_password(detail)),
        "the error lacks the file name or reveals a secret: {error}"
    );
}

/// An error may quote an invalid value, unless the value is a password or the file is not valid YAML.
fn reveals_password(detail: &str) -> bool {
    let (key, message) = detail.split_once(": ").unwrap_or(("", detail));
    let has_value = message.contains(SECRET) || (message.starts_with("invalid type: ") && message.contains('`'));
    // The fuzzer also copies `SECRET` into field names. The error for an unknown field quotes its name, and no value.
    let is_password = key.ends_with("password") && !message.contains("unknown field `");
    has_value && (is_password || key.contains("YAML"))
}

fn check_member(config: &MemberConfig) {
    let (me, others) = config.self_and_peers().expect("a valid configuration lists its own instance");
    assert!(me.name == config.instance && others.len() + 1 == config.cluster.members.len());
    let _ = config.timeouts.for_bootstrap();
    // Debug output must mask passwords.
    assert!(format!("{config:?}").contains("password: (secret)"));
}
