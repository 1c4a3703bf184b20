//! Compares the options in `additional_my_cnf` with the values that the running server uses, in `post-start`.
//!
//! Rendering has checked each value alone. Only a server shows what it adjusts to another option or to the VM. The
//! deploy then fails at its first member, which keeps serving.

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};
use galera::release_series::ReleaseSeries;
use host::config::MemberConfig;
use host::mariadbd::option_file::{ServerOption, parse_server_options};
use host::mariadbd::variables::{ServerVariable, query_variables};
use host::sql::session_defaults::query_broken_defaults;
use host::{print_line, sql};

use super::option_check::read_my_cnf;
use super::rejected_options::property_of;

/// Fails if the local server has changed a value, or if applications could not write with it. Passes if no server
/// answers, as when it waits for other members.
pub fn ensure_options_in_effect(config: &MemberConfig) -> Result<()> {
    let (server, my_cnf) = (&config.mariadb, read_my_cnf(config)?);
    let options = find_additional_options(&my_cnf, server.series);
    if options.is_empty() {
        return Ok(());
    }
    let connection = sql::connect(&server.socket, &server.admin_user);
    match connection.and_then(|mut it| Ok((query_variables(&mut it)?, query_broken_defaults(&mut it)?))) {
        Ok((variables, broken)) => {
            let is_from_manifest =
                |name: &str| variables.get(&name.to_ascii_lowercase()).is_some_and(|it| !it.is_set_at_runtime);
            if let Some(default) = broken.iter().find(|default| is_from_manifest(&default.variable)) {
                bail!(
                    "new sessions cannot write on this member, because {} is {}. Correct additional_my_cnf, and deploy again",
                    default.variable,
                    default.value
                );
            }
            let changes: Vec<String> = options.iter().filter_map(|it| describe_change(it, &variables)).collect();
            let changes = changes.join("; ");
            ensure!(changes.is_empty(), "{changes}. This member is serving. Correct the manifest, and deploy again");
        }
        Err(error) => print_line!("additional_my_cnf was not compared: {}", sql::to_readable_error(error)),
    }
    Ok(())
}

/// Returns the options from `additional_my_cnf` that a server of `series` reads.
fn find_additional_options(my_cnf: &str, series: Option<ReleaseSeries>) -> Vec<ServerOption<'_>> {
    parse_server_options(my_cnf)
        .into_iter()
        .filter(|option| option.is_additional && option.is_read_by(series))
        .collect()
}

fn describe_change(option: &ServerOption, variables: &BTreeMap<String, ServerVariable>) -> Option<String> {
    let variable = variables.get(&option.variable_name()).filter(|variable| !variable.is_set_at_runtime)?;
    let (property, typed) = (property_of(option)?, option.value);
    match variable.value_type.parse_value(typed) {
        Ok(parsed) if variable.has_value(&parsed) => None,
        Ok(_) => Some(format!(
            "{property} is {typed}, but MariaDB uses {}, because of another option or a limit of the VM",
            variable.value
        )),
        Err(invalid) => Some(format!("{property}: {invalid}, found {typed:?}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_additional_options_of_the_running_series_are_compared() {
        let my_cnf =
            "[mysqld]\nown = 1\n[MariaDB]\na = 1\n[mariadb-10.11]\nb = 1\n[mysqld-11.8]\nc = 1\n[sst]\nd = 1\n";
        let names = |series| Vec::from_iter(find_additional_options(my_cnf, Some(series)).iter().map(|it| it.name));
        assert_eq!((names(ReleaseSeries::V10_11), names(ReleaseSeries::V11_8)), (vec!["a", "b"], vec!["a", "c"]));
    }
}
