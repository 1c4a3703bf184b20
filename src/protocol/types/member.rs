//! The members that a deployment expects, as the BOSH link lists them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// One expected member. A member knows itself by [`Member::name`] and [`Member::id`], never by its
/// address, which may be a DNS name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Member {
    /// Instance group and index, `mysql/0`: what people call it.
    pub name: String,
    /// BOSH's instance id: what it is.
    pub id: String,
    /// BOSH's index; breaks ties.
    pub index: u32,
    /// Availability zone.
    #[serde(default)]
    pub az: Option<String>,
    /// IP address or DNS name.
    pub address: String,
    /// `spec.bootstrap`: the one member that may begin the very first cluster. Says nothing about
    /// who has data.
    pub bootstrap: bool,
}

/// The cluster as it is meant to be.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterTopology {
    /// `wsrep_cluster_name`.
    pub name: String,
    /// Every expected member.
    pub members: Vec<Member>,
    /// Every expected arbitrator: it votes, and has no data.
    #[serde(default)]
    pub arbitrators: Vec<Arbitrator>,
}

/// An expected arbitrator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Arbitrator {
    /// `arbitrator/0`.
    pub name: String,
    /// BOSH's instance id.
    pub id: String,
    /// Availability zone.
    #[serde(default)]
    pub az: Option<String>,
    /// IP address or DNS name.
    pub address: String,
}

impl Arbitrator {
    /// To be asked as members are: by an address.
    pub fn as_member(&self) -> Member {
        let (name, id, address) = (self.name.clone(), self.id.clone(), self.address.clone());
        Member { name, id, index: 0, az: None, address, bootstrap: false }
    }
}

impl ClusterTopology {
    /// The member of this name.
    pub fn member(&self, name: &str) -> Option<&Member> {
        self.members.iter().find(|m| m.name == name)
    }

    /// The names of members and arbitrators, each with its availability zone.
    pub fn names_with_az(&self) -> impl Iterator<Item = (&str, Option<&str>)> {
        let members = self.members.iter().map(|m| (m.name.as_str(), m.az.as_deref()));
        members.chain(self.arbitrators.iter().map(|a| (a.name.as_str(), a.az.as_deref())))
    }

    /// The availability zones, each with its members and arbitrators.
    pub fn members_by_az(&self) -> BTreeMap<String, Vec<String>> {
        let mut zones: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (name, zone) in self.names_with_az().filter_map(|(name, zone)| Some((name, zone?))) {
            zones.entry(zone.to_owned()).or_default().push(name.to_owned());
        }
        zones
    }

    /// What is wrong with the list, if anything: names and ids must tell members apart.
    pub fn validation_error(&self) -> Option<String> {
        if self.members.is_empty() {
            return Some("cluster.members: expected at least one member, found none".into());
        }
        for (index, member) in self.members.iter().enumerate() {
            let earlier = self.members.iter().take(index);
            if earlier.clone().any(|m| m.name == member.name) {
                return Some(format!("cluster.members[{index}].name: {:?} is there twice", member.name));
            }
            if earlier.clone().any(|m| m.id == member.id) {
                return Some(format!("cluster.members[{index}].id: {:?} is there twice", member.id));
            }
        }
        let bootstrap_count = self.members.iter().filter(|m| m.bootstrap).count();
        (bootstrap_count > 1)
            .then(|| format!("cluster.members: expected at most one with bootstrap: true, found {bootstrap_count}"))
    }
}

/// Names in one line, for sentences: `mysql/0, mysql/2`.
pub fn join_names<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    names.into_iter().collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::{cluster_of_size, member};

    #[test]
    fn validation_requires_unique_members_and_at_most_one_bootstrap_instance() {
        let rows = [
            (vec![member(0), member(1)], None, "as BOSH lists them"),
            (vec![member(1), member(2)], None, "nobody is designated"),
            (vec![], Some("cluster.members"), "nobody at all"),
            (vec![member(0), Member { name: member(0).name, ..member(1) }], Some("cluster.members[1].name"), "twice"),
            (vec![member(0), Member { id: member(0).id, ..member(1) }], Some("cluster.members[1].id"), "twice"),
            (vec![member(0), Member { bootstrap: true, ..member(1) }], Some("cluster.members"), "two would begin"),
        ];
        check_all_rows(rows, |(members, key, case)| {
            let error = ClusterTopology { members, ..cluster_of_size(0) }.validation_error();
            assert_eq!(error.as_deref().and_then(|error| error.split(':').next()), key, "{case}");
        });
    }
}
