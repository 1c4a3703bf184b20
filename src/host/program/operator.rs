//! The person who runs a command.

/// Returns the operator's login name: the invoking user under sudo.
pub fn login_name() -> String {
    let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
    ["SUDO_USER", "USER", "LOGNAME"].into_iter().find_map(variable).unwrap_or_else(|| "root".into())
}

/// Returns `name` in a form that fits into an HTTP header and a field of the audit log.
pub fn plain_name(name: &str) -> String {
    name.replace(|c: char| !c.is_ascii_alphanumeric() && !"._@/-".contains(c), "_")
}
