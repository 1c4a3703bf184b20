//! Converts between BOSH instance names (`mysql/0`) and Galera node names (`mysql-0`).
//!
//! MariaDB does not run `wsrep_notify_cmd` for a view in which a node's name has a character other than letters, digits
//! and `-_.` (`sql/wsrep_notify.cc` in 10.11.18).

pub fn node_name_of(instance: &str) -> String {
    instance.replace('/', "-")
}

/// Returns the instance that runs the named node. A name without a hyphen is returned as it is.
pub fn instance_of(node_name: &str) -> String {
    node_name.rsplit_once('-').map_or_else(|| node_name.to_owned(), |(group, index)| format!("{group}/{index}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_convert_in_both_directions() {
        for (instance, node) in [("mysql/0", "mysql-0"), ("my-db_2/11", "my-db_2-11"), ("other", "other")] {
            assert_eq!((node_name_of(instance), instance_of(node)), (node.to_owned(), instance.to_owned()));
        }
    }
}
