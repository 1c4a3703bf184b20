//! Maps the abbreviated gcomm UUIDs in an error log to member names and addresses. A member gets a new UUID at every
//! start without a saved view.

use std::collections::BTreeMap;

/// The node IDs found in an error log. A node ID is the first eight hex digits of a member's gcomm UUID.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LoggedNodeIds {
    /// The most recent node ID of the member that wrote the log.
    pub current_own_id: Option<String>,
    /// All node IDs of the member that wrote the log, in order of first appearance.
    pub all_own_ids: Vec<String>,
    /// The `wsrep_node_name` of the member that wrote the log, if logged.
    pub own_node_name: Option<String>,
    pub address_by_id: BTreeMap<String, String>,
    pub name_by_id: BTreeMap<String, String>,
}

impl LoggedNodeIds {
    pub(crate) fn update_from_line(&mut self, line: &str) {
        if let Some((_, rest)) = line.split_once("WSREP: (")
            && rest.contains("://")
            && let Some(id) = parse_uuid_prefix(rest)
        {
            self.record_own_id(id);
        }
        for marker in ["connection established to ", "declaring ", "forgetting ", "suspecting node: "] {
            if let Some((_, rest)) = line.split_once(marker)
                && let (Some(id), Some(address)) = (parse_uuid_prefix(rest), parse_host(rest))
            {
                self.address_by_id.insert(id.to_owned(), address.to_owned());
            }
        }
        if let Some((before, id)) = line.split_once(" with ID ")
            && let (Some((_, server)), Some(id)) = (before.split_once("WSREP: Server "), parse_uuid_prefix(id))
            && let Some(name) = server.split_whitespace().next()
        {
            self.record_own_id(id);
            self.own_node_name = Some(name.to_owned());
            self.name_by_id.insert(id.to_owned(), name.to_owned());
        }
        // An entry in a view's member list: `\t0: 08bc8243-e587-11f1-a737-b333856f80e8, mysql/0`
        if line.starts_with('\t')
            && let Some((number, rest)) = line.trim().split_once(": ")
            && number.bytes().all(|b| b.is_ascii_digit())
            && let (Some(id), Some((_, name))) = (parse_uuid_prefix(rest), rest.split_once(", "))
            && !name.trim().is_empty()
        {
            self.name_by_id.insert(id.to_owned(), name.trim().to_owned());
        }
    }

    fn record_own_id(&mut self, id: &str) {
        if !self.all_own_ids.iter().any(|known| known == id) {
            self.all_own_ids.push(id.to_owned());
        }
        self.current_own_id = Some(id.to_owned());
    }
}

/// Returns the abbreviated UUID at the start of `text`, as Galera logs it: `069ddd4c` or `08bc8243-a737`.
pub(crate) fn parse_short_uuid(text: &str) -> Option<&str> {
    parse_uuid_prefix(text)?;
    let end = text.find(|c: char| !c.is_ascii_hexdigit() && c != '-').unwrap_or(text.len());
    text.get(..end)
}

/// Returns the first eight hex digits of `text` if it starts with a full or abbreviated UUID.
pub fn parse_uuid_prefix(text: &str) -> Option<&str> {
    let id = text.get(..8).filter(|id| id.bytes().all(|b| b.is_ascii_hexdigit()))?;
    let next = text.as_bytes().get(8);
    next.is_none_or(|b| !b.is_ascii_alphanumeric()).then_some(id)
}

fn parse_host(text: &str) -> Option<&str> {
    let (_, rest) = text.split_once("://")?;
    let end = rest.find([' ', ',', ')', '\'']).unwrap_or(rest.len());
    let (host, _) = rest.get(..end)?.rsplit_once(':')?;
    Some(host.trim_matches(['[', ']']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_ids_are_parsed_from_galera_3_and_4_logs() {
        let mut node_ids = LoggedNodeIds::default();
        for line in [
            "2017-10-21 21:57:33 1 [Note] WSREP: (069ddd4c, 'tcp://0.0.0.0:4567') connection established to 26d54452 tcp://10.62.154.13:4567",
            "2026-11-21  8:39:16 0 [Note] WSREP: (08bc8243-a737, 'ssl://0.0.0.0:4567') connection established to 09271dee-9209 ssl://[fd00::3]:4567",
            "2026-11-21  8:39:16 0 [Note] WSREP: (08bc8243-a737, 'tcp://0.0.0.0:4567') listening at tcp://0.0.0.0:4567",
            "2026-11-21  8:39:15 2 [Note] WSREP: Server mysql/0 connected to cluster at position 08bcfbd2-e587-11f1-a1ed-9ad8e8b03f2e:1 with ID 08bc8243-e587-11f1-a737-b333856f80e8",
            "\t1: 09271dee-e587-11f1-9209-a26a00134b1e, mysql/2",
        ] {
            node_ids.update_from_line(line);
        }
        assert_eq!(node_ids.all_own_ids, ["069ddd4c", "08bc8243"]);
        assert_eq!(node_ids.own_node_name.as_deref(), Some("mysql/0"));
        assert_eq!(
            (node_ids.address_by_id["26d54452"].as_str(), node_ids.address_by_id["09271dee"].as_str()),
            ("10.62.154.13", "fd00::3")
        );
        assert_eq!(node_ids.name_by_id["09271dee"], "mysql/2");
        assert_eq!(
            (parse_uuid_prefix("deadbeefx"), parse_uuid_prefix("dead"), parse_short_uuid("08bc8243-a737,0")),
            (None, None, Some("08bc8243-a737"))
        );
    }
}
