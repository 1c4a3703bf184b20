//! In which order BOSH would restart the members, and whether their drains would let it. monit has no order: each VM
//! has its own, and `galera-start` waits for whom it needs.

use super::today::Today;
use crate::cluster::leave::{Intent, may_leave};
use crate::cluster::observation::MemberView;

/// A deployment, or `bosh restart`, with one instance at a time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Restart {
    /// All members.
    pub order: Vec<String>,
    /// The first one whose drain would refuse.
    pub refused_by: Option<String>,
}

impl Restart {
    /// None where the configuration does not tell BOSH's bootstrap instance.
    pub(super) fn of(today: &Today) -> Option<Restart> {
        let first = today.cluster.members.iter().find(|m| m.bootstrap)?;
        let mut members = Vec::from_iter(&today.cluster.members);
        // As the director's instance_plan_sorter.rb has it.
        members.sort_by_key(|m| (!m.bootstrap, m.az != first.az, &m.az, &m.id));
        // One that is out may be well after its own restart, so nothing is said of those after it.
        let mut asked = members.iter().map_while(|m| today.serving().find(|o| o.member.name == m.name));
        let refuses = asked.find(|own| {
            let others = today.views.iter().filter(|view| view.member.name != own.member.name);
            may_leave(own, &others.cloned().collect::<Vec<MemberView>>(), Intent::default())
                .is_err_and(|no| !no.passes())
        });
        let refused_by = refuses.map(|o| o.member.name.clone());
        Some(Restart { order: members.iter().map(|m| m.name.clone()).collect(), refused_by })
    }
}
