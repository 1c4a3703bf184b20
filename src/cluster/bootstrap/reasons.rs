//! What refusals and choices rest on, for each member. The sentences are made in `words`.

use crate::cluster::lineage::Incarnation;
use crate::cluster::standing::Standing;
use crate::galera::position::Position;

/// What of a member stands in the way of a proof, or may be lost with it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Reason {
    /// It was not asked.
    NotAsked,
    /// There is no observation of it, as this says.
    Unseen(String),
    /// Other members expect it, and this configuration does not have it.
    NotConfigured,
    /// It was part of the cluster, was taken out of the deployment, and had not left in order.
    TakenOut,
    /// It was ordered to begin the cluster anew.
    Ordered {
        /// Whether it is seen, and does not remember whether it did.
        forgot: bool,
    },
    /// Something of it answers, as this says.
    Alive(String),
    /// Its server answers clients, and not its agent.
    ServesClients,
    /// Its server takes connections and tells nothing.
    Silent,
    /// What it remembers cannot be read: why.
    Damaged(String),
    /// It has no data.
    Empty,
    /// Where it stands is not known: why.
    Unplaced(String),
    /// It stands there.
    Stands(Standing),
    /// Its server runs and does not answer, and is left running.
    LeftRunning,
    /// Its server is coming up, and could not be held.
    ComesUp,
    /// Its `galera-start` does not run: what its server committed and the others have not.
    Unsupervised,
    /// What it remembers cannot be read: whatever it committed and the others have not.
    Forgetful(String),
    /// It is at something else, as this says: whatever it committed and the others have not.
    Busy(String),
    /// It is not seen: whatever it committed and the others have not.
    Invisible,
    /// So many transactions, up to where it stands.
    Tail(u64, Position),
    /// All of its data, which is of another history.
    OtherHistory(Position),
    /// It is empty: whatever its earlier disk had.
    EarlierDisk,
    /// Its position tells too little: whatever it committed and the others have not.
    Vague(Standing),
    /// The chosen member was made primary by hand, and where both parted is not recorded; this one stands there.
    PartedByHand(String, Standing),
}

/// How members went on separately from a common past.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Divergence {
    /// They remember newest incarnations of which none goes on from the other.
    Apart(Vec<(String, Incarnation)>),
    /// More than one member left last, which only one can.
    LeftLastTwice,
    /// One was alone in the last primary component when it left it there, and another one of that incarnation is
    /// further.
    BeyondTheLast {
        /// Who was alone, and where.
        last: (String, Position),
        /// Who is further, and where.
        further: (String, Position),
    },
    /// A member has transactions that are not part of the newest incarnation.
    Tail {
        /// The member, and where it stands.
        of: (String, Position),
        /// How many.
        transactions: u64,
        /// After which one.
        parted_at: u64,
        /// The newest incarnation, where one is known.
        newest: Option<Incarnation>,
    },
}

/// Why a person's choice cannot be carried out.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum CannotForce {
    /// This is no member; those are.
    NoMember(String, Vec<String>),
    /// This one is named to go on from, and to be left out.
    LeftOutToo(String),
    /// This one is not reachable.
    Unreachable(String),
    /// A restore gives up the data of these, and they cannot be told so.
    Untold(Vec<String>),
    /// Not now.
    Now(String, Reason),
    /// It stands there, and a new history starts only with data that has no position.
    HasPosition(String, Position),
    /// Its position is not known.
    NoPosition {
        /// The member.
        node: String,
        /// What is known.
        position: Standing,
        /// What else could be done with its data.
        instead: Instead,
    },
}

/// What could be done with data that has no position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Instead {
    /// A new history can begin with it, where it is what a backup restored.
    NewHistory,
    /// Nothing: it is a half of a copy.
    HalfACopy,
    /// Nothing: it is empty, and others have data.
    OthersHaveData,
}

/// What a person should know of a proof besides.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Note {
    /// This member has no data, and was not in the last primary view.
    EmptyOutside(String),
    /// This member is not reachable, and had left before.
    LeftBefore(String),
    /// This member is not reachable, and was not in the last primary view.
    Outside(String),
    /// Those that cannot be told know nothing of it until they see a member that does.
    FewAreTold,
    /// A full copy may have left torn files: a copy of them would be given to all others.
    MayBeTorn,
}
