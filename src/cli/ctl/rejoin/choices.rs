//! The screen on which `galera-ctl rejoin` lists the operator's options for a member that refuses to join.

use std::fmt;
use std::path::Path;

use protocol::shell_commands::{BOOTSTRAP_COMMAND, REJOIN_COMMAND};
use protocol::types::cluster_topology::ClusterTopology;

/// Displays the operator's options for a member that refuses to join, each with its commands.
pub struct RejoinChoices<'a> {
    pub cluster: &'a ClusterTopology,
    pub local_member: &'a str,
    /// The ID by which `--abandon-data` names the member's data; normally its position.
    pub data_id: &'a str,
    /// Whether Galera's inconsistency voting evicted this member.
    pub inconsistent: bool,
    /// Whether this member lost the vote over a write set that succeeded here and failed on the other members.
    pub applied_failed_writeset: bool,
    pub salvage: QuarantineDumpInstructions<'a>,
}

impl fmt::Display for RejoinChoices<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RejoinChoices { cluster, local_member: local_name, data_id, salvage, .. } = self;
        let others = || cluster.members.iter().filter(|m| m.name != *local_name).map(|m| m.name.as_str());
        let accept: String = others().map(|name| format!(" --accept-missing {name}")).collect();
        let stop: Vec<String> = others().map(|name| format!("bosh stop --skip-drain {name}")).collect();
        writeln!(f, "An operator must choose; nothing is done automatically:")?;
        writeln!(f, "1. Abandon and quarantine this member's data. The member rejoins by SST:")?;
        writeln!(f, "     {REJOIN_COMMAND} \\\n       --abandon-data={data_id}")?;
        writeln!(f, "2. Salvage the data that only this member has: do 1, dump the quarantined")?;
        writeln!(f, "   copy, and reapply the missing changes. To dump it, run as root on its VM:")?;
        writeln!(f, "{salvage}")?;
        if self.inconsistent {
            writeln!(f, "Compare the data before abandoning it: the vote shows the majority, not who")?;
            writeln!(f, "is right. An outvoted member may have the only copy of a table or row; if so,")?;
            writeln!(f, "use 2 to write it back to the cluster. Neither the members nor the errand")?;
            write!(f, "will bootstrap from this member.")?;
            if self.applied_failed_writeset {
                writeln!(f, "\nThis member applied a write set that failed on the others. Check their error")?;
                writeln!(f, "(\"initiates vote\" in mariadb.err.log). If, for example, their disks were")?;
                write!(f, "full, only this member has a commit that was acknowledged to a client.")?;
            }
            return Ok(());
        }
        writeln!(f, "3. Bootstrap from this member, abandoning what the others have committed since")?;
        writeln!(f, "   (that data stays on their disks):")?;
        writeln!(f, "     {}", stop.join("\n     "))?;
        writeln!(f, "     {BOOTSTRAP_COMMAND} {local_name}{accept}")?;
        write!(f, "     then start the others, and do 1 on each of them")
    }
}

/// Displays the shell commands that dump a quarantined data directory with a temporary `mariadbd`.
///
/// The commands are written to be safe when run as root:
/// - They wait for the server while it is alive and stop it afterwards, since two servers would corrupt the directory.
/// - The socket is in a private directory and the client runs as the MariaDB user, so a socket planted by another user
///   is never trusted.
/// - The server starts as that user. Started as root, it would open a file in the data directory, following symlinks,
///   before dropping privileges.
/// - `umask 077` protects the dump, which contains password hashes.
pub struct QuarantineDumpInstructions<'a> {
    pub mariadbd_path: &'a Path,
    /// Unix user that `mariadbd` runs as.
    pub user: &'a str,
    pub quarantine_dir: &'a str,
}

impl QuarantineDumpInstructions<'_> {
    /// Renders the dump commands with a heading, for a member that has already rejoined.
    pub fn render_with_heading(&self) -> String {
        format!("To dump the quarantined data without Galera, run as root:\n{self}")
    }
}

impl fmt::Display for QuarantineDumpInstructions<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let QuarantineDumpInstructions { mariadbd_path, user, quarantine_dir } = self;
        writeln!(f, "     umask 077; d=$(mktemp -d); chown {user} $d")?;
        writeln!(f, "     setpriv --reuid={user} --regid={user} --init-groups \\")?;
        writeln!(f, "       {} --no-defaults --skip-networking \\", mariadbd_path.display())?;
        writeln!(f, "       --wsrep-provider=none --socket=$d/salvage.sock \\")?;
        writeln!(f, "       --datadir={quarantine_dir} &")?;
        writeln!(f, "     while kill -0 %1 && [ ! -S $d/salvage.sock ]; do sleep 1; done")?;
        writeln!(f, "     setpriv --reuid={user} --regid={user} --init-groups \\")?;
        writeln!(f, "       {} --socket=$d/salvage.sock \\", mariadbd_path.with_file_name("mariadb-dump").display())?;
        writeln!(f, "       --all-databases > salvage.sql")?;
        write!(f, "     kill %1; wait")
    }
}
