//! Resolves a `MEMBER` argument, in any form in which this release, BOSH or Galera prints a member.

use galera::node_name::{instance_of, node_name_of};
use protocol::types::cluster_topology::{ClusterTopology, Member};

/// Converts `typed` to the form `mysql/1`. A member that has left the manifest has no known ID or address, so only its
/// node name is converted. Any other text is returned as it is, for the caller to reject.
pub fn resolve_member_name(cluster: &ClusterTopology, typed: &str) -> String {
    let typed = typed.trim();
    let mut matches = cluster.members.iter().filter(|member| forms_of(member).any(|it| it.eq_ignore_ascii_case(typed)));
    if let (Some(member), None) = (matches.next(), matches.next()) {
        return member.name.clone();
    }
    let name = if typed.contains('/') { typed.to_owned() } else { instance_of(typed) };
    let former = name.split_once('/').and_then(|(group, index)| {
        let mut groups = cluster.members.iter().map(group_of);
        Some(format!("{}/{}", groups.find(|it| it.eq_ignore_ascii_case(group))?, index.parse::<u32>().ok()?))
    });
    former.unwrap_or_else(|| typed.to_owned())
}

fn group_of(member: &Member) -> &str {
    member.name.split_once('/').map_or(&member.name, |(group, _)| group)
}

fn forms_of(member: &Member) -> impl Iterator<Item = String> {
    let (Member { name, id, index, address, .. }, group) = (member, group_of(member));
    // `bosh instances` prints the first form with the ID, and the log of a task the second.
    let with_id = [format!("{group}/{id}"), format!("{group}/{id} ({index})"), id.clone()];
    [name.clone(), node_name_of(name), index.to_string(), address.clone()].into_iter().chain(with_id)
}

#[cfg(test)]
mod tests {
    use protocol::fixtures::cluster_of_size;

    use super::*;
    use crate::program::command_line::find_member;

    #[test]
    fn every_printed_form_names_the_member() {
        let cluster = cluster_of_size(3);
        let Member { id, address, .. } = &cluster.members[1];
        let with_id = [format!("mysql/{id}"), format!("mysql/{id} (1)"), id.to_uppercase()];
        let others = ["mysql/1", "MySQL/1", " mysql/1\r\n", "mysql-1", "1", address].map(str::to_owned);
        for typed in with_id.into_iter().chain(others) {
            assert_eq!(find_member(&cluster, &typed).unwrap().name, "mysql/1", "{typed}");
        }
    }

    #[test]
    fn other_text_names_no_member() {
        let cluster = cluster_of_size(3);
        let wrong_index = format!("mysql/{} (2)", cluster.members[1].id);
        for typed in ["", "mysql", "mysql/3", "proxy/1", "proxy-1", "mysql/1,mysql/2", &wrong_index] {
            assert!(find_member(&cluster, typed).is_err(), "{typed}");
        }
        assert_eq!(["MYSQL-7", "old-7"].map(|typed| resolve_member_name(&cluster, typed)), ["mysql/7", "old-7"]);
    }
}
