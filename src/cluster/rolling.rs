//! May planned work on one member begin? Unlike a drain it can always wait, so any doubt is enough to say no.

use super::backup::protection::Task;
use super::health::{Condition, health, hindrance_begins};
use super::leave::{Intent, NotNow, may_leave};
use super::maintenance::Mode;
use super::moves::{ProxyWord, STRICT, Stays, successor};
use super::observation::{MemberView, Phase};
use crate::galera::uuid::Uuid;

/// Why it does not begin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Doubt {
    /// A member is not fit, or clients have nowhere to go.
    Clients(Stays),
    /// This member is in maintenance.
    Maintenance(String),
    /// This member is held, by this owner.
    Held(String, String),
    /// Its `galera-start` does not say that it serves, or writes begin to hang there.
    Unsettled(String),
    /// A backup is being taken from this member.
    BacksUp(String),
    /// No proxy would move the clients of this member, and its health tells other balancers to send more.
    ClientsStay(String),
    /// A member or an arbitrator is not in the group.
    VoteMissing,
    /// The others cannot do without it.
    Needed(Box<NotNow>),
}

/// Whether `order` may work on this member. Whoever works holds its member first and asks then: so of two that begin at
/// once, at least one sees the other.
pub fn may_work_on(name: &str, order: Uuid, views: &[MemberView], arbitrators: usize) -> Result<(), Doubt> {
    let mode = Mode::of(views.iter().filter_map(MemberView::seen));
    views.iter().try_for_each(|view| calm(view, order, &mode))?;
    successor(name, views).map_err(Doubt::Clients)?;
    let (own, others): (Vec<_>, Vec<_>) = views.iter().cloned().partition(|view| view.member.name == name);
    let own = own.first().and_then(MemberView::seen).ok_or_else(|| Doubt::Clients(Stays::Stranger(name.into())))?;
    if own.wsrep.as_ref().is_some_and(|w| usize::try_from(w.cluster_size).is_ok_and(|n| n < views.len() + arbitrators))
    {
        return Err(Doubt::VoteMissing);
    }
    may_leave(own, &others, Intent::default()).map(drop).map_err(|no| Doubt::Needed(Box::new(no)))
}

/// Whether clients keep away from a member that goes on running. Only proxies of this release learn that it stands
/// aside. That it is `out`, its health tells everybody.
pub fn clients_keep_away(name: &str, out: bool, proxies: &[ProxyWord]) -> Result<(), Doubt> {
    if out || !proxies.is_empty() { Ok(()) } else { Err(Doubt::ClientsStay(name.to_owned())) }
}

fn calm(view: &MemberView, order: Uuid, mode: &Mode) -> Result<(), Doubt> {
    let name = view.member.name.clone();
    let Some(seen) = view.seen() else { return Err(Doubt::Clients(Stays::Unseen(name))) };
    let supervisor = seen.supervisor.present();
    if mode.reason_for(&name).is_some() {
        return Err(Doubt::Maintenance(name));
    }
    if let Some(hold) = supervisor.and_then(|s| s.hold.as_ref()).filter(|hold| hold.order != order) {
        return Err(Doubt::Held(name, hold.owner.clone()));
    }
    if seen.host.backups.as_ref().is_some_and(|it| it.at_work == Some(Task::Take)) {
        return Err(Doubt::BacksUp(name));
    }
    let settled = supervisor.is_some_and(|s| s.phase == Phase::Serving) && !hindrance_begins(seen);
    match health(seen, STRICT).condition {
        Condition::Serves { full: false } | Condition::Out => settled.then_some(()).ok_or(Doubt::Unsettled(name)),
        other => Err(Doubt::Clients(Stays::Unfit(name, other))),
    }
}

/// Whether this is one statement that RSU keeps on one member. What changes rows would reach all of them, each time.
pub fn stays_local(statement: &str) -> bool {
    const BEGINS: [&str; 3] = ["ALTER TABLE ", "CREATE INDEX ", "DROP INDEX "];
    /// These remove rows, or refuse rows that other members accept: at another moment on each member.
    const ABOUT_ROWS: [&str; 6] = ["PARTITION", "RENAME", "TABLESPACE", "UNIQUE", "PRIMARY", "CHECK"];
    let text = statement.split_whitespace().collect::<Vec<_>>().join(" ").to_uppercase();
    BEGINS.iter().any(|begin| text.starts_with(begin))
        && !text.trim_end_matches(';').contains(';')
        && !text.split(|c: char| !c.is_alphabetic() && c != '_').any(|word| ABOUT_ROWS.contains(&word))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::observation::Observation;
    use crate::cluster::situation::{ORDER, primary, seen, silent};
    use crate::rows::every;

    #[test]
    fn any_doubt_stops_planned_work() {
        let well = |n| primary(n, 9, &[0, 1]).phase(Phase::Serving);
        let at = |task| well(1).with(|o| o.host.backups.get_or_insert_default().at_work = Some(task));
        let rows = [
            (seen(well(1)), ORDER, 0, "Ok"),
            (seen(at(Task::Take)), ORDER, 0, "BacksUp"),
            (seen(at(Task::Verify)), ORDER, 0, "Ok"),
            (seen(well(1)), ORDER, 1, "VoteMissing"),
            (seen(well(1).wsrep(|w| w.cluster_size = 3)), ORDER, 1, "VoteMissing"),
            (seen(well(1).held()), Uuid::NIL, 0, "Held"),
            (seen(well(1).held_running()), ORDER, 0, "Ok"),
            (seen(well(1).maintained()), ORDER, 0, "Maintenance"),
            (seen(well(1).phase(Phase::Starting)), ORDER, 0, "Unsettled"),
            (seen(well(1).phase(Phase::Stopping)), ORDER, 0, "Leaving"),
            (seen(Observation { out: true, ..well(1) }), ORDER, 0, "LastWriter"),
            (silent(1), ORDER, 0, "Unseen"),
        ];
        every(rows, |(other, order, arbitrators, expected)| {
            let found = format!("{:?}", may_work_on("mysql/0", order, &[seen(well(0)), other], arbitrators));
            assert!(found.contains(expected), "{found} is not {expected}");
        });
    }

    #[test]
    fn without_a_proxy_a_member_must_be_out() {
        let proxy = || ProxyWord::parse("a,1,1", false);
        every([(false, proxy(), true), (true, None, true), (false, None, false)], |(out, proxy, expected)| {
            assert_eq!(clients_keep_away("mysql/0", out, proxy.as_slice()).is_ok(), expected);
        });
    }

    #[test]
    fn only_one_change_of_a_table_stays_local() {
        let rows = [
            (" alter\n table a.b ADD c INT;\n", true),
            ("DROP INDEX i ON a.b", true),
            ("ALTER TABLE a.b TRUNCATE PARTITION p", false),
            ("ALTER TABLE a.b ADD UNIQUE(c)", false),
            ("ALTER TABLE a.b ADD unique_name INT", true),
            ("DROP TABLE a.b", false),
            ("UPDATE a.b SET c = c + 1", false),
            ("ALTER TABLE a.b FORCE; DELETE FROM a.b", false),
        ];
        every(rows, |(statement, expected)| assert_eq!(stays_local(statement), expected, "{statement}"));
    }
}
