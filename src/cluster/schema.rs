//! Have the members the same tables? Galera ignores a DDL that fails on one member (`wsrep_ignore_apply_errors`), and
//! only that one's log tells of it, for a while.

use serde::{Deserialize, Serialize};

use super::observation::Observation;

/// The columns and indexes of all InnoDB tables that clients made on a member.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schema {
    /// All of them as one word.
    pub print: String,
    /// The server's version: another one may tell the same column in other words.
    pub server: String,
    /// The first seqno at which they are known to have been so.
    pub from: u64,
    /// The last one; before `from` while there is none.
    pub to: u64,
    /// Tables that do not suit Galera.
    #[serde(default)]
    pub odd: Odd,
}

/// Tables of clients that Galera replicates badly, or not at all.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Odd {
    /// Those of InnoDB without a primary key. A report would mask a field with "key" in its name.
    pub without_pk: Tables,
    /// Those of other engines.
    pub not_innodb: Tables,
}

/// Some tables. There may be thousands, and an observation is sent each second.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tables {
    /// How many.
    pub count: usize,
    /// The first few, as `schema/table`.
    pub first: Vec<String>,
}

impl Tables {
    /// Of all their names.
    pub fn of(mut all: Vec<String>) -> Tables {
        all.sort();
        Tables { count: all.len(), first: all.into_iter().take(3).collect() }
    }
}

impl Schema {
    /// Members apply a DDL at different times, and at the same seqno: only there are they compared.
    fn contradicts(&self, other: &Schema) -> bool {
        self.server == other.server && self.from.max(other.from) <= self.to.min(other.to) && self.print != other.print
    }
}

/// The members of one view whose tables differ from those of another one, in groups that agree.
pub fn differing(seen: &[&Observation]) -> Vec<Vec<String>> {
    let known = || seen.iter().filter_map(|o| Some((*o, o.schema.as_ref()?)));
    let mut groups: Vec<(&str, Vec<String>)> = Vec::new();
    for (one, own) in
        known().filter(|(one, own)| known().any(|(other, its)| one.shares_view(other) && own.contradicts(its)))
    {
        match groups.iter_mut().find(|(print, _)| *print == own.print) {
            Some((_, members)) => members.push(one.member.name.clone()),
            None => groups.push((&own.print, vec![one.member.name.clone()])),
        }
    }
    groups.into_iter().map(|(_, members)| members).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::situation::*;
    use crate::rows::every;

    #[test]
    fn t13_tables_are_compared_at_one_seqno() {
        let has = |n, print: &str, server: &str, from, to| {
            let schema = Some(Schema { print: print.into(), server: server.into(), from, to, ..Schema::default() });
            Observation { schema, ..primary(n, 9, &[0, 1, 2]).saved(view(n, 4, &[0, 1, 2])) }
        };
        let rows = [
            (has(1, "a", "10", 1, 9), "", "the same"),
            (has(1, "b", "10", 5, 9), "mysql/0 mysql/2; mysql/1", "at 5 it had others"),
            (has(1, "b", "10", 6, 9), "", "the others are yet to apply a DDL"),
            (has(1, "b", "10", 4, 3), "", "it was looked at once, while clients wrote"),
            (has(1, "b", "11", 1, 9), "", "in the middle of an upgrade"),
            (has(1, "b", "10", 1, 9).saved(view(1, 5, &[1])), "", "in another component the seqnos are others"),
        ];
        every(rows, |(second, expected, why)| {
            let groups = differing(&[&has(0, "a", "10", 1, 5), &second, &has(2, "a", "10", 2, 5)]);
            assert_eq!(groups.iter().map(|group| group.join(" ")).collect::<Vec<_>>().join("; "), expected, "{why}");
        });
    }
}
