//! Traces an option that `mariadbd` or Galera has rejected back to the BOSH property that set it.

use std::fmt;

use galera::server_errors::{parse_error_line, parse_rejected_option_name};
use host::mariadbd::option_file::{ServerOption, parse_server_options};

use super::removed_options::normalize_option_name;

/// The job's own options whose values only the server can check. Each is set by the property of the same name.
const SERVER_CHECKED_PROPERTIES: [&str; 2] = ["character_set_server", "collation_server"];

/// An option that the server does not accept. Holds no value, because that may be a secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RejectedOption {
    pub name: String,
    /// The property that set the option, if known.
    pub property: Option<String>,
    /// True if the server does not know the option, and false if its value is invalid.
    pub is_unknown: bool,
}

impl fmt::Display for RejectedOption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reason = if self.is_unknown { "there is no such option" } else { "its value is invalid" };
        write!(f, "mariadbd rejects the option {}: {reason}. ", self.name)?;
        let Some(property) = &self.property else { return f.write_str("See my.cnf of the mariadb job") };
        write!(f, "Correct or remove the property {property}, and deploy again")?;
        if self.is_unknown && property.starts_with("additional_my_cnf") {
            f.write_str(". If the option belongs to a plugin added with INSTALL SONAME, prefix it with loose_")?;
        }
        Ok(())
    }
}

/// Returns the property that sets `option`, if one does so directly.
pub(super) fn property_of(option: &ServerOption) -> Option<String> {
    if option.is_additional {
        return Some(format!("additional_my_cnf.{}.{}", option.section, option.name));
    }
    SERVER_CHECKED_PROPERTIES.contains(&option.name).then(|| option.name.to_owned())
}

/// Returns the value of `wsrep_provider_options`, as it is written between the quotes.
pub fn find_provider_options(my_cnf: &str) -> Option<&str> {
    parse_server_options(my_cnf).iter().rfind(|option| option.name == "wsrep_provider_options").map(|found| found.value)
}

/// Returns the first option of `my_cnf` that the `output` of `mariadbd --help` rejects.
///
/// The exit status is not enough: for an InnoDB option with an invalid value, `--help` logs an error but exits with 0.
pub fn find_rejected_server_option(my_cnf: &str, output: &str) -> Option<RejectedOption> {
    let options = parse_server_options(my_cnf);
    output.lines().filter_map(parse_error_line).find_map(|message| {
        let reported = parse_rejected_option_name(message);
        let wanted = reported.map(normalize_option_name);
        let by_name = options.iter().rfind(|option| Some(normalize_option_name(option.name)) == wanted);
        // The errors for a character set, collation or locale quote only the value. The name may also be abbreviated.
        let quoted_value = message.split('\'').nth(1).filter(|value| !value.is_empty());
        let option = by_name.or_else(|| options.iter().rfind(|option| Some(option.value) == quoted_value));
        Some(RejectedOption {
            name: option.map(|option| option.name).or(reported)?.to_owned(),
            property: option.and_then(property_of),
            is_unknown: message.contains("unknown variable '") || message.contains("unknown option '"),
        })
    })
}

/// Returns the first provider option that Galera rejects in the `output` of a server start.
pub fn find_rejected_provider_option(output: &str) -> Option<RejectedOption> {
    output.lines().filter_map(parse_error_line).find_map(|message| {
        let unknown = message.split_once("Unrecognized parameter '");
        let name = unknown.or_else(|| message.split_once("Failed to parse parameter '"))?.1.split('\'').next()?;
        let property = Some(format!("provider_options.{name}"));
        Some(RejectedOption { name: name.to_owned(), property, is_unknown: unknown.is_some() })
    })
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    const MY_CNF: &str = "[client]\nport = 1\n[mysqld]\n# comment\nport = 1\ncollation_server = none\nsql_mode = A\n\
        wsrep_provider_options = \"a.b=1;c.d=2\"\n[sst]\nencrypt = 3\n[mysqld]\nnonsense = secret\nsql_mode = B\n\
        [mariadb-10.11]\nloose-innodb_flush_method = x\ninnodb_lock = soon\n[mysqldump]\nsql_mode = C\n";

    #[test]
    fn rejected_option_is_traced_to_its_property() {
        let invalid = |value: &str, name: &str| format!("0 [ERROR] Error while setting value '{value}' to '{name}'");
        let rows = [
            (
                "0 [ERROR] mariadbd: unknown variable 'nonsense=secret'".into(),
                "additional_my_cnf.mysqld.nonsense",
                true,
            ),
            ("0 [ERROR] mariadbd: unknown option '--nonsense'".into(), "additional_my_cnf.mysqld.nonsense", true),
            (invalid("B", "sql-mode"), "additional_my_cnf.mysqld.sql_mode", false),
            (invalid("x", "innodb-flush-method"), "additional_my_cnf.mariadb-10.11.loose-innodb_flush_method", false),
            (invalid("soon", "innodb-lock-wait-timeout"), "additional_my_cnf.mariadb-10.11.innodb_lock", false),
            ("0 [ERROR] Unknown collation: 'none'".into(), "collation_server", false),
        ];
        check_all_rows(rows, |(output, property, is_unknown)| {
            let rejected = find_rejected_server_option(MY_CNF, &output).unwrap();
            assert_eq!((rejected.property.as_deref(), rejected.is_unknown), (Some(property), is_unknown), "{output}");
            assert!(!rejected.to_string().contains("secret"), "{rejected}");
        });
        assert_eq!(find_rejected_server_option(MY_CNF, &invalid("1", "port")).unwrap().property, None);
    }

    #[test]
    fn provider_options_are_found_in_the_rendered_files() {
        let files = [
            include_str!("../../../spec/golden/my.cnf"),
            include_str!("../../../spec/golden/my-everything.cnf"),
            include_str!("../../../spec/golden/my-single-node.cnf"),
            include_str!("../../../spec/golden/my-tls.cnf"),
        ];
        for my_cnf in files {
            let options = find_provider_options(my_cnf).unwrap();
            assert!(options.starts_with("cert.optimistic_pa=no;") && !options.ends_with('"'), "{options}");
        }
    }

    #[test]
    fn other_messages_reject_no_option() {
        for output in ["0 [Warning] mariadbd: unknown variable 'loose_x=1'", "0 [ERROR] Failed to rename 'a' to 'b'"] {
            assert_eq!(find_rejected_server_option(MY_CNF, output), None, "{output}");
        }
    }

    #[test]
    fn rejected_provider_option_is_parsed() {
        assert_eq!(find_provider_options(MY_CNF), Some("a.b=1;c.d=2"));
        let rows = [
            ("Unrecognized parameter 'a.b'", Some(("a.b", true))),
            ("Failed to parse parameter 'c.d': Invalid value 'x' for integer type.", Some(("c.d", false))),
            ("Backend not supported: none://", None),
        ];
        check_all_rows(rows, |(message, expected)| {
            let rejected = find_rejected_provider_option(&format!("0 [ERROR] WSREP: {message}"));
            assert_eq!(rejected.as_ref().map(|option| (option.name.as_str(), option.is_unknown)), expected);
        });
    }
}
