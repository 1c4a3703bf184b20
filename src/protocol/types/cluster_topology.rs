//! The configured members and arbitrators of the cluster, as listed in the BOSH links.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A configured cluster member. Members are identified by [`Member::name`] and [`Member::id`], never by address, which
/// may be a DNS name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Member {
    /// BOSH instance group and index, such as `mysql/0`.
    pub name: String,
    /// BOSH instance ID. Unlike the name, it changes if the instance is deleted and created again.
    pub id: String,
    /// BOSH instance index, used to break ties between members.
    pub index: u32,
    #[serde(default)]
    pub az: Option<String>,
    /// IP address or DNS name.
    pub address: String,
    /// BOSH's `spec.bootstrap`, which marks the one member that may bootstrap on the first deploy. It does not indicate
    /// which member has data.
    pub bootstrap: bool,
}

/// The cluster's name, members and arbitrators according to the deployment manifest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterTopology {
    /// The configured `wsrep_cluster_name`.
    pub name: String,
    /// Name of the BOSH deployment. Unlike `name`, it tells two clusters of one manifest apart.
    pub deployment: String,
    pub members: Vec<Member>,
    #[serde(default)]
    pub arbitrators: Vec<Arbitrator>,
}

/// A configured Galera arbitrator (`garbd`), which counts toward quorum but stores no data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Arbitrator {
    /// BOSH instance group and index, such as `arbitrator/0`.
    pub name: String,
    /// BOSH instance ID.
    pub id: String,
    #[serde(default)]
    pub az: Option<String>,
    /// IP address or DNS name.
    pub address: String,
}

impl Arbitrator {
    /// Converts the arbitrator to a [`Member`], so that its agent can be polled with the same client.
    pub fn as_member(&self) -> Member {
        let (name, id, address) = (self.name.clone(), self.id.clone(), self.address.clone());
        Member { name, id, index: 0, az: None, address, bootstrap: false }
    }
}

/// A confirmation that names another deployment than the one in which the command runs.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("this is the deployment {deployment}, not {named:?}")]
pub struct WrongDeployment {
    deployment: String,
    named: String,
}

impl ClusterTopology {
    /// Checks that an operator's confirmation names this deployment. Letter case counts, as it does for BOSH.
    pub fn check_confirmation(&self, named: &str) -> Result<(), WrongDeployment> {
        match named.trim() == self.deployment {
            true => Ok(()),
            false => Err(WrongDeployment { deployment: self.deployment.clone(), named: named.to_owned() }),
        }
    }

    pub fn member(&self, name: &str) -> Option<&Member> {
        self.members.iter().find(|m| m.name == name)
    }

    /// Iterates over the names of all members and arbitrators, each with its availability zone.
    pub fn member_and_arbitrator_azs(&self) -> impl Iterator<Item = (&str, Option<&str>)> {
        let members = self.members.iter().map(|m| (m.name.as_str(), m.az.as_deref()));
        members.chain(self.arbitrators.iter().map(|a| (a.name.as_str(), a.az.as_deref())))
    }

    /// Groups the names of members and arbitrators by availability zone. Instances without a zone are left out.
    pub fn members_by_az(&self) -> BTreeMap<String, Vec<String>> {
        let mut zones: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (name, zone) in self.member_and_arbitrator_azs().filter_map(|(name, zone)| Some((name, zone?))) {
            zones.entry(zone.to_owned()).or_default().push(name.to_owned());
        }
        zones
    }

    /// Checks that there is at least one member, that names and IDs are unique, and that at most one member is the
    /// bootstrap instance. Returns the first problem found.
    pub fn validation_error(&self) -> Option<String> {
        if self.members.is_empty() {
            return Some("cluster.members: expected at least one member, found none".into());
        }
        for (index, member) in self.members.iter().enumerate() {
            let earlier = self.members.iter().take(index);
            if earlier.clone().any(|m| m.name == member.name) {
                return Some(format!("cluster.members[{index}].name: {:?} is listed twice", member.name));
            }
            if earlier.clone().any(|m| m.id == member.id) {
                return Some(format!("cluster.members[{index}].id: {:?} is listed twice", member.id));
            }
        }
        let bootstrap_count = self.members.iter().filter(|m| m.bootstrap).count();
        (bootstrap_count > 1)
            .then(|| format!("cluster.members: expected at most one with bootstrap: true, found {bootstrap_count}"))
    }
}

/// Joins names with commas for a message: `mysql/0, mysql/2`.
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
            (vec![member(1), member(2)], None, "no bootstrap instance"),
            (vec![], Some("cluster.members"), "no members"),
            (
                vec![member(0), Member { name: member(0).name, ..member(1) }],
                Some("cluster.members[1].name"),
                "duplicate",
            ),
            (vec![member(0), Member { id: member(0).id, ..member(1) }], Some("cluster.members[1].id"), "duplicate"),
            (
                vec![member(0), Member { bootstrap: true, ..member(1) }],
                Some("cluster.members"),
                "two bootstrap instances",
            ),
        ];
        check_all_rows(rows, |(members, key, case)| {
            let error = ClusterTopology { members, ..cluster_of_size(0) }.validation_error();
            assert_eq!(error.as_deref().and_then(|error| error.split(':').next()), key, "{case}");
        });
    }
}
