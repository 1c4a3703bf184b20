//! May clients be moved away from a member, and have the proxies done it?

use serde::{Deserialize, Serialize};

use super::health::{Condition, Fitness, health, unhindered};
use super::member::Member;
use super::observation::{MemberView, Observation};
use super::primary::{Primaries, primaries};

/// What is planned can wait for a member that is Synced and takes writes.
pub const STRICT: Fitness = Fitness { when_donor: false, when_read_only: false };

/// What a proxy said when it last checked a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProxyWord {
    /// Its name.
    pub name: String,
    /// The index of its writer; none before its first client.
    pub writer: Option<u32>,
    /// Whether it was told to send no new clients to this member.
    pub avoids: bool,
}

impl ProxyWord {
    /// From `NAME,IN_ITS_TABLE,IN_ITS_FILE`. HAProxy counts members from 1.
    pub fn parse(text: &str, avoids: bool) -> Option<ProxyWord> {
        let (name, numbers) = text.split_once(',').filter(|_| text.len() <= 200)?;
        let writer = numbers.split(',').find_map(|number| number.parse::<u32>().ok()?.checked_sub(1));
        Some(ProxyWord { name: name.to_owned(), writer, avoids })
    }
}

/// Why clients stay where they are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Stays {
    /// No other member than this one would take them.
    LastWriter(String),
    /// There are two primary components.
    SplitBrain,
    /// No member has this name.
    Stranger(String),
    /// This member is not reachable.
    Unseen(String),
    /// This member is not fit for them.
    Unfit(String, Condition),
    /// No proxy checks the members.
    NoProxy,
    /// The proxies have had no client yet.
    NoWriter,
    /// The proxies name different writers.
    ProxiesDiffer,
}

/// The index of the writer that all proxies name.
pub fn writer(proxies: &[ProxyWord]) -> Result<Option<u32>, Stays> {
    let mut named = proxies.iter().filter_map(|proxy| proxy.writer);
    match named.next() {
        None if proxies.is_empty() => Err(Stays::NoProxy),
        Some(first) if named.any(|other| other != first) => Err(Stays::ProxiesDiffer),
        first => Ok(first),
    }
}

/// Whether no proxy sends new clients to this member, or would come back to it.
pub fn all_have_left(member: &Member, proxies: &[ProxyWord]) -> bool {
    proxies.iter().all(|proxy| proxy.avoids && proxy.writer != Some(member.index))
}

/// Whether a proxy was told to send no new clients to the member that heard this.
pub fn avoided(proxies: &[ProxyWord]) -> bool {
    proxies.iter().any(|proxy| proxy.avoids)
}

/// Whether another will take the clients of a member that stops. One that keeps clients away does, if it must.
pub fn one_steps_in(others: &[MemberView]) -> bool {
    let takes = |seen: &Observation| unhindered(&Observation { out: false, held_down: false, ..seen.clone() }, STRICT);
    undivided(others).is_ok() && others.iter().filter_map(MemberView::seen).any(takes)
}

/// The first other member that can take the clients of this one.
pub fn successor<'a>(of: &str, views: &'a [MemberView]) -> Result<&'a Member, Stays> {
    undivided(views)?;
    let takes = |view: &&MemberView| view.member.name != of && view.seen().is_some_and(|o| unhindered(o, STRICT));
    views.iter().find(takes).map(|view| &view.member).ok_or_else(|| Stays::LastWriter(of.to_owned()))
}

/// The member of this name, if it can take clients.
pub fn wanted<'a>(name: &str, views: &'a [MemberView]) -> Result<&'a Member, Stays> {
    undivided(views)?;
    let view = views.iter().find(|view| view.member.name == name).ok_or_else(|| Stays::Stranger(name.to_owned()))?;
    let found = health(view.seen().ok_or_else(|| Stays::Unseen(name.to_owned()))?, STRICT);
    if found.fit { Ok(&view.member) } else { Err(Stays::Unfit(name.to_owned(), found.condition)) }
}

fn undivided(views: &[MemberView]) -> Result<(), Stays> {
    match primaries(views.iter().filter_map(MemberView::seen)) {
        Primaries::Split(_) => Err(Stays::SplitBrain),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::situation::{down, member, primary, seen, silent};
    use crate::rows::every;

    fn well(n: u32) -> MemberView {
        seen(primary(n, 9, &[0, 1, 2]))
    }

    fn out(n: u32) -> Observation {
        Observation { out: true, ..primary(n, 9, &[0, 1, 2]) }
    }

    #[test]
    fn one_proxy_that_avoids_a_member_is_enough() {
        let said = |avoids| ProxyWord { name: "proxy/0".into(), writer: None, avoids };
        assert_eq!([[false, false], [false, true]].map(|all| avoided(&all.map(said))), [false, true]);
    }

    #[test]
    fn the_last_writer_stays() {
        let last = || Err(Stays::LastWriter("mysql/0".into()));
        let rows = [
            (vec![well(0), well(1), well(2)], Ok(1)),
            (vec![well(0), seen(out(1)), well(2)], Ok(2)),
            (vec![well(0), seen(out(1)), silent(2)], last()),
            (vec![well(0), seen(down(1, 9))], last()),
            (vec![seen(primary(0, 9, &[0])), seen(primary(1, 9, &[1]))], Err(Stays::SplitBrain)),
        ];
        every(rows, |(views, expected)| assert_eq!(successor("mysql/0", &views).map(|m| m.index), expected));
    }

    #[test]
    fn a_member_that_is_out_steps_in_for_one_that_stops() {
        let rows = [
            ([well(1), silent(2)], true),
            ([seen(out(1)), silent(2)], true),
            ([seen(Observation { held_down: true, ..out(1) }), silent(2)], true),
            ([seen(Observation { out: true, ..down(1, 9) }), silent(2)], false),
            ([seen(primary(1, 9, &[1])), seen(primary(2, 9, &[2]))], false),
        ];
        every(rows, |(others, expected)| assert_eq!(one_steps_in(&others), expected));
    }

    #[test]
    fn only_a_fit_member_is_moved_to() {
        let views = [well(0), seen(out(1)), silent(2)];
        let rows = [
            ("mysql/0", Ok(0)),
            ("mysql/1", Err(Stays::Unfit("mysql/1".into(), Condition::Out))),
            ("mysql/2", Err(Stays::Unseen("mysql/2".into()))),
            ("mysql/3", Err(Stays::Stranger("mysql/3".into()))),
        ];
        every(rows, |(name, expected)| assert_eq!(wanted(name, &views).map(|m| m.index), expected));
    }

    #[test]
    fn a_member_that_is_out_serves_where_no_other_one_does() {
        assert_eq!([true, false].map(|another| health(&out(0), STRICT).beside(another).fit), [false, true]);
        assert!(!health(&Observation { out: true, ..down(0, 9) }, STRICT).beside(false).fit);
    }

    #[test]
    fn what_the_proxies_say() {
        let rows = [
            (vec!["rubbish"], true, Err(Stays::NoProxy), true),
            (vec!["a,,0"], true, Ok(None), true),
            (vec!["a,0,1"], true, Ok(Some(0)), false),
            (vec!["a,2,1", "b,2,2"], true, Ok(Some(1)), true),
            (vec!["a,2,1"], false, Ok(Some(1)), false),
            (vec!["a,2,1", "b,1,1"], true, Err(Stays::ProxiesDiffer), false),
        ];
        every(rows, |(texts, avoids, expected, left)| {
            let said: Vec<ProxyWord> = texts.iter().filter_map(|text| ProxyWord::parse(text, avoids)).collect();
            assert_eq!((writer(&said), all_have_left(&member(0), &said)), (expected, left), "{texts:?}");
        });
    }
}
