//! Where a member stands, and what is told of one that nobody sees.

use std::fmt;

use crate::cluster::observation::{Impostor, Sight, SignOfLife};
use crate::cluster::standing::{Detail, Provenance, Standing};

impl fmt::Display for Provenance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Provenance::LiveSql => "live SQL",
            Provenance::CleanStop => "clean stop",
            Provenance::Recovered => "recovered",
            Provenance::StartArgument => "start argument",
        })
    }
}

impl fmt::Display for Standing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Standing::At { position, from } => write!(f, "{position} ({from})"),
            Standing::Empty => f.write_str("no data"),
            Standing::Unknown { detail, .. } => write!(f, "unknown: {detail}"),
        }
    }
}

impl fmt::Display for Detail<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const TORN: &str =
            "a full copy (SST) into this member was not on disk yet when its VM went down, and its files may be torn";
        match self {
            Detail::Unreadable(why) => write!(f, "data directory: {why}"),
            Detail::Gone => f.write_str(
                "the data directory is empty, although this member remembers a cluster: what it had is gone",
            ),
            Detail::Forgotten(damage) => write!(f, "what this member remembers cannot be read ({damage})"),
            Detail::HalfACopy => {
                f.write_str("a full copy (SST) into this member was interrupted; its data directory may be incomplete")
            }
            Detail::NoPosition => f.write_str("there is data, and the storage engine knows no position for it"),
            Detail::VotedOut(kept) => {
                f.write_str("the others voted this member out, because its data differs from theirs")?;
                kept.map_or(Ok(()), |position| write!(f, "; its data is kept, and goes to {position}"))
            }
            Detail::JoinBroke(position) => write!(
                f,
                "a join of this member broke off, and a full copy (SST) may have written over its data; what the \
                 storage engine has goes to {position}"
            ),
            Detail::PutThere(position) => write!(
                f,
                "this is not the data that this member had when it was last Synced: somebody has put it there since; \
                 it goes to {position}"
            ),
            Detail::NotOnDisk(Ok(position)) => write!(f, "{TORN}; what the storage engine has goes to {position}"),
            Detail::NotOnDisk(Err(why)) => write!(f, "{TORN}, and the storage engine tells no position: {why}"),
            Detail::NoHistory(position) => write!(
                f,
                "grastate.dat knows no history (a crash in a DDL, an abort by Galera, or the file is lost); what the \
                 storage engine has goes to {position}"
            ),
            Detail::Unconfirmed(position) => write!(
                f,
                "the storage engine says {position}, and neither grastate.dat nor galera.cache confirms that history"
            ),
            Detail::Disagree(position, other) => {
                write!(f, "one witness says {position}, another knows the history {other}")
            }
            Detail::JustBegun => f.write_str("galera-start has just begun"),
            Detail::HasRun => f.write_str("mariadbd has run since its position was found"),
            Detail::TellsNone => f.write_str("the server tells no position"),
            Detail::NotRecovered => f.write_str("not recovered yet"),
            Detail::Outside => f.write_str("with wsrep_on = OFF the server tells none"),
            Detail::ServerSays(comment) => write!(f, "the server says {comment}"),
            Detail::Receiving => f.write_str("it is receiving a state transfer"),
            Detail::StartedWithout => {
                f.write_str("mariadbd runs, has not opened SQL, and was started without a position")
            }
        }
    }
}

impl fmt::Display for Sight {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Sight::Seen(_) => f.write_str("its agent answers"),
            Sight::Refused => f.write_str("its VM answers but its agent does not run"),
            Sight::Silent(why) => write!(f, "its agent does not answer: {why}"),
            Sight::Another(why) | Sight::Unusable(why) => write!(f, "its agent's answer cannot be used: {why}"),
        }
    }
}

impl fmt::Display for SignOfLife<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SignOfLife::Agent(why) => write!(f, "its agent answers, and the answer cannot be used: {why}"),
            SignOfLife::GroupPort => f.write_str("its agent does not answer, and its group port is open"),
        }
    }
}

impl fmt::Display for Impostor<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "asked instance {} at {}, and instance {} ({}) answered: stale DNS or a reused address",
            self.asked.id, self.asked.address, self.answered.id, self.answered.name
        )
    }
}
