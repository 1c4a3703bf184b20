//! What stands in the way of MariaDB 11.8, and what an operator does about it.

use std::fmt;

use super::names;
use crate::cluster::upgrade::Obstacle;
use crate::galera::options::Fate;
use crate::text::{beside, wrapped};

/// All that `upgrade-check` says.
pub fn checked(obstacles: &[Obstacle], to_go: &[String]) -> String {
    match (obstacles, to_go) {
        ([], []) => "All members run MariaDB 11.8.".to_owned(),
        ([], _) => wrapped(
            "",
            &format!(
                "Ready for MariaDB 11.8: {}. Take a backup first. Data that 11.8 has opened never goes back to 10.11.",
                names(to_go)
            ),
        ),
        _ => {
            let lines: Vec<String> = obstacles.iter().map(|obstacle| beside("  - ", &format!("{obstacle}."))).collect();
            format!("Not ready for MariaDB 11.8:\n{}", lines.join("\n"))
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Obstacle::Unreachable(member) => write!(f, "{member} is not reachable. Bring it back first"),
            Obstacle::Crashed(member) => write!(
                f,
                "{member} was not shut down cleanly. Let it recover with the server that it has, until it is Synced"
            ),
            Obstacle::Denied(member) => write!(
                f,
                "{member} does not let its local administrator in. The upgrade needs that account. This says what to \
                 do: `galera-ctl diagnose`"
            ),
            Obstacle::NotSynced(member) => {
                write!(f, "{member} is not Synced. Let it join first: 11.8 is no donor for 10.11")
            }
            Obstacle::LeftBehind(member) => {
                write!(f, "{member} cannot join with 10.11, because all donors run 11.8. Go on: deploy 11.8 to it too")
            }
            Obstacle::NotAsked => f.write_str(
                "The server of this VM did not answer, so accounts were not checked. Run this on a member that is \
                 Synced",
            ),
            Obstacle::StopsLikeCrash => f.write_str(
                "innodb_fast_shutdown is 2, so a stop leaves the data as a crash does. Set it to 1 on each member",
            ),
            Obstacle::Rejected(Some(option)) => write!(
                f,
                "MariaDB 11.8 does not know the option {option}, or its value. Correct it. If it belongs to a plugin, \
                 write loose_ before its name"
            ),
            Obstacle::Rejected(None) => f.write_str(
                "MariaDB 11.8 does not start with this my.cnf. Look at additional_my_cnf, and at character sets",
            ),
            Obstacle::Removed(option, fate) => {
                let does = if *fate == Fate::Refused { "does not start with" } else { "ignores" };
                let instead = if *option == "wsrep_causal_reads" { ", and set wsrep_sync_wait instead" } else { "" };
                write!(f, "MariaDB 11.8 {does} the option {option}. Remove it from additional_my_cnf{instead}")
            }
            Obstacle::Versioned(tables) => write!(
                f,
                "These tables have system versioning: {tables}. 11.8 hides their rows until each member has rebuilt \
                 them. Stop their clients until the deploy has ended. Then this is no obstacle"
            ),
            // Whoever makes accounts chooses these names: no control character reaches the terminal.
            Obstacle::Plugin(account, plugin) => write!(
                f,
                "The account {account:?} logs in by the plugin {plugin:?}. This release has none of that name for \
                 11.8. Give the account a password, or drop it"
            ),
        }
    }
}
