//! Maps Galera node UUIDs, addresses and log files to member names.

use std::collections::BTreeMap;

use super::log_node_ids::parse_uuid_prefix;
use super::{LogSource, ParsedErrorLog, TimelineContext};

/// Lookup tables from Galera node UUIDs, addresses and log files to member names.
#[derive(Debug, Default)]
pub(super) struct MemberNameIndex {
    /// Member name by the first eight hex digits of a Galera node UUID.
    by_id: BTreeMap<String, String>,
    by_address: BTreeMap<String, String>,
    /// Member name by error log file, which can differ from the name that the file's path suggests.
    by_file: BTreeMap<String, String>,
    /// Member name by `LogSource::member`, used for that member's other files such as journals.
    by_member: BTreeMap<String, String>,
    expected_members: Vec<String>,
}

impl MemberNameIndex {
    pub(super) fn from_logs(logs: &[ParsedErrorLog], context: &TimelineContext) -> MemberNameIndex {
        let mut names = MemberNameIndex::default();
        for member in context.cluster.iter().flat_map(|c| &c.members) {
            names.by_address.insert(member.address.clone(), member.name.clone());
            names.expected_members.push(member.name.clone());
        }
        for log in logs {
            for (id, name) in &log.identities.name_by_id {
                names.by_id.insert(id.clone(), name.clone());
            }
        }
        for log in logs {
            let source = log.source;
            let own_address =
                log.identities.current_own_id.as_ref().and_then(|id| log.identities.address_by_id.get(id));
            // Prefer the configured name, then the node name in the log, then the name derived from the file.
            let by_address = own_address.and_then(|a| names.by_address.get(a)).cloned();
            // After log rotation, the node name may be in another file of the same member.
            let siblings = logs.iter().filter(|other| other.source.member == source.member);
            let logged_name = [log].into_iter().chain(siblings).find_map(|l| l.identities.own_node_name.as_ref());
            let own = match (names.expected_members.contains(&source.member), by_address, logged_name) {
                (true, _, _) => source.member.clone(),
                (_, Some(name), _) => name,
                (_, None, Some(name)) => name.clone(),
                (_, None, None) => source.member.clone(),
            };
            for id in &log.identities.all_own_ids {
                names.by_id.insert(id.clone(), own.clone());
            }
            if let Some(address) = own_address {
                names.by_address.entry(address.clone()).or_insert_with(|| own.clone());
            }
            names.by_member.insert(source.member.clone(), own.clone());
            names.by_file.insert(source.file.clone(), own);
        }
        for (name, id) in &context.gcomm_uuids {
            if let Some(id) = parse_uuid_prefix(id) {
                names.by_id.insert(id.to_owned(), name.clone());
            }
        }
        for (id, address) in logs.iter().flat_map(|log| &log.identities.address_by_id) {
            if let Some(name) = names.by_id.get(id) {
                names.by_address.entry(address.clone()).or_insert_with(|| name.clone());
            }
        }
        for (id, address) in logs.iter().flat_map(|log| &log.identities.address_by_id) {
            let name = names.by_address.get(address).unwrap_or(address).clone();
            names.by_id.entry(id.clone()).or_insert(name);
        }
        names
    }

    /// Returns the name of the member that wrote `source`, which is also the name of its timeline lane.
    pub(super) fn lane_for_source(&self, source: &LogSource) -> String {
        let own = self.by_file.get(&source.file).or_else(|| self.by_member.get(&source.member));
        own.unwrap_or(&source.member).clone()
    }

    /// Returns the names of all timeline lanes: the configured members, then any other member that wrote a source.
    pub(super) fn lane_names<'a>(&self, sources: impl Iterator<Item = &'a LogSource>) -> Vec<String> {
        let mut lanes = self.expected_members.clone();
        let mut others: Vec<String> = sources.map(|s| self.lane_for_source(s)).collect();
        others.sort();
        for name in others {
            if !lanes.contains(&name) {
                lanes.push(name);
            }
        }
        lanes
    }

    /// Returns the name of the member with this address, or the address if it is unknown.
    pub(super) fn name_for_address<'a>(&'a self, address: &'a str) -> &'a str {
        self.by_address.get(address).map_or(address, String::as_str)
    }

    /// Replaces each known Galera node UUID in `text`, full or abbreviated, with the member's name.
    pub(super) fn replace_node_uuids_with_names(&self, text: &str) -> String {
        let mut out = String::with_capacity(text.len());
        let (mut rest, mut inside_word) = (text, false);
        while let Some(c) = rest.chars().next() {
            let known = parse_uuid_prefix(rest).filter(|_| !inside_word).and_then(|id| self.by_id.get(id));
            match known {
                Some(name) => {
                    out.push_str(name);
                    let end = rest.find(|c: char| !c.is_ascii_hexdigit() && c != '-').unwrap_or(rest.len());
                    rest = rest.get(end..).unwrap_or_default();
                    inside_word = false;
                }
                None => {
                    out.push(c);
                    inside_word = c.is_ascii_alphanumeric() || c == '-';
                    rest = rest.get(c.len_utf8()..).unwrap_or_default();
                }
            }
        }
        out
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gcomm_uuids_are_replaced_but_state_uuids_are_not() {
        let names = MemberNameIndex {
            by_id: [("08bc8243", "mysql/0"), ("09271dee", "mysql/2")].map(|(a, b)| (a.into(), b.into())).into(),
            ..MemberNameIndex::default()
        };
        for (text, expected) in [
            ("suspects 08bc8243-a737 at x", "suspects mysql/0 at x"),
            ("08bc8243-e587-11f1-a737-b333856f80e8,09271dee.", "mysql/0,mysql/2."),
            ("746e46f3-8f76-11e7-9c1c-a220eabab4ba:7", "746e46f3-8f76-11e7-9c1c-a220eabab4ba:7"),
            ("x08bc8243 08bc82431 a-08bc8243 ü08bc8243", "x08bc8243 08bc82431 a-08bc8243 ümysql/0"),
        ] {
            assert_eq!(names.replace_node_uuids_with_names(text), expected);
        }
    }
}
