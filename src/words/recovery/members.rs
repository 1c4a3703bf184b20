//! What became of the members in a recovery.

use crate::cluster::bootstrap::Way;
use crate::cluster::leading::{Begun, Failure, Fell, NotJoined, Parted, Stalled};
use crate::cluster::member::Cluster;
use crate::cluster::observation::MemberView;

/// Gives names to members, which a recovery knows by their places.
pub struct Members<'a> {
    /// Who they are.
    pub cluster: &'a Cluster,
    /// The latest that was seen of each.
    pub seen: &'a [MemberView],
}

impl<'a> Members<'a> {
    /// Why a step failed.
    pub fn failure(&self, of: Failure) -> String {
        match of {
            Failure::NoWrite(why) => why,
            Failure::StillUp(time, members, refused) => {
                let up: Vec<String> = members.iter().map(|member| self.doing(*member)).chain(refused).collect();
                let seconds = time.as_secs();
                format!("not down with their positions found, and no further for {seconds} s: {}", up.join("; "))
            }
            Failure::NotWritten(member) => {
                format!("{} has not written down what is to begin, so that nothing does", self.name(member))
            }
            Failure::NotOrdered => "the proof names a member that is not held".into(),
            Failure::NotUp(member, why) => {
                format!("waited for {} to be Synced: {}: {}", self.name(member), stalled(why), self.doing(member))
            }
            Failure::NotOne => "after the recovery there is not exactly one primary component".into(),
            Failure::NoHistory => "after the recovery the members do not agree on one history".into(),
            Failure::NotAll(synced, of) => format!("after the recovery {synced} of {of} members are Synced"),
        }
    }

    /// The last sentence of a recovery that came about.
    pub fn recovered(&self, of: &Begun) -> String {
        let proof = &of.proof;
        let position = proof.position().map_or("the beginning of a new history".to_owned(), |p| p.to_string());
        let notes: String = proof.notes().iter().map(|n| format!(" Note: {n}.")).collect();
        let left_out: String = proof.left_out().iter().map(|l| format!(" Left out: {l}.")).collect();
        let how = match proof.way() {
            Way::Bootstrap => "was bootstrapped",
            Way::Promote => "was promoted in place",
        };
        let begun = format!("{} {how} at {position}", proof.member());
        let size = self.cluster.members.len() - of.unjoined.len();
        if of.unjoined.is_empty() {
            return format!(
                "Recovered: {begun}, and all {size} members are Synced in one primary component; a write was seen on \
                 each.{notes}{left_out}"
            );
        }
        let unjoined = of.unjoined.iter().map(|(member, why)| self.not_joined(*member, why));
        format!(
            "Recovered in part: {begun}, and {size} members are Synced. Not joined: {}.{notes}{left_out}",
            unjoined.collect::<Vec<_>>().join("; ")
        )
    }

    fn not_joined(&self, member: usize, why: &NotJoined) -> String {
        match why {
            NotJoined::Unseen => self.doing(member),
            NotJoined::Refused(why) => format!("{}: {why}", self.name(member)),
            NotJoined::LeftOut => {
                format!(
                    "{}: an operator left it out; its galera-start decides ({})",
                    self.name(member),
                    self.doing(member)
                )
            }
            NotJoined::Dies(times) => {
                format!("{}: its mariadbd died at each of its last {times} starts; it keeps trying", self.name(member))
            }
            NotJoined::Stalled(why) => format!("{}: {}: {}", self.name(member), stalled(*why), self.doing(member)),
        }
    }

    /// What a recovery made, or found, and is no more.
    pub fn fell(&self, of: &Fell) -> String {
        match of {
            Fell::Refused(why) => why.clone(),
            Fell::NobodyPrimary(time) => format!(
                "for {} s no member has been primary: the component fell while others joined it",
                time.as_secs()
            ),
            Fell::NotTogether(why) => self.parted(why),
            Fell::Ended(member) => format!("{} was to begin, and its mariadbd has ended", self.name(*member)),
            Fell::NotPromoted(member, time) => {
                format!("{} was not primary {} s after it was promoted", self.name(*member), time.as_secs())
            }
        }
    }

    /// Why members did not begin together.
    pub fn parted(&self, why: &Parted) -> String {
        match why {
            Parted::Refused(why) => format!("the members that were to begin together do not: {why}"),
            Parted::NotFound(time) => format!(
                "{} s after their start the members that were to begin together had not found each other",
                time.as_secs()
            ),
            Parted::Stopped => {
                "the member that was to begin was stopped in the moment in which the others found it".into()
            }
        }
    }

    /// The name of the member at this place.
    pub fn name(&self, member: usize) -> &'a str {
        self.cluster.members.get(member).map_or("a member", |m| m.name.as_str())
    }

    /// What a member was last seen to do, with its name.
    fn doing(&self, member: usize) -> String {
        let name = self.name(member);
        self.seen.iter().find(|view| view.member.name == name).map_or_else(|| name.to_owned(), doing)
    }
}

fn stalled(of: Stalled) -> String {
    let begun = of.starts.map_or(String::new(), |starts| format!(", started {starts} times"));
    format!("no progress for {} s{begun}", of.time.as_secs())
}

/// What a member is doing, with its name.
pub fn doing(view: &MemberView) -> String {
    let what = match view.seen() {
        None => view.why_unseen().unwrap_or_default(),
        Some(seen) => match (&seen.wsrep, seen.supervisor.present()) {
            (_, Some(supervisor)) => supervisor.detail.clone(),
            (Some(wsrep), None) => format!("{}, without a supervisor", wsrep.local_state_comment),
            (None, None) => "galera-start does not run".into(),
        },
    };
    format!("{}: {what}", view.member.name)
}
