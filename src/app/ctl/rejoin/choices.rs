//! What an operator may choose for a member that keeps its data.

use std::fmt;
use std::path::Path;

use protocol::shell_commands::REJOIN_COMMAND;
use protocol::types::member::ClusterTopology;

/// The choices, each with its commands.
pub struct RejoinChoices<'a> {
    /// All members.
    pub cluster: &'a ClusterTopology,
    /// This member.
    pub local_member: &'a str,
    /// The name of its data.
    pub data_id: &'a str,
    /// Whether an errand asked, which takes properties and no arguments.
    pub from_errand: bool,
    /// Whether the others voted it out.
    pub inconsistent: bool,
    /// Whether it carried out what they failed at.
    pub applied_failed_writeset: bool,
    /// How its data is read afterwards.
    pub salvage: SalvageInstructions<'a>,
}

impl fmt::Display for RejoinChoices<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RejoinChoices { cluster, local_member: local_name, data_id, salvage, .. } = self;
        let others = || cluster.members.iter().filter(|m| m.name != *local_name).map(|m| m.name.as_str());
        let accept: String = others().map(|name| format!(" --accept-missing {name}")).collect();
        let stop: Vec<String> = others().map(|name| format!("bosh stop --skip-drain {name}")).collect();
        writeln!(f, "An operator chooses; nothing is done automatically:")?;
        writeln!(f, "1. Give it up, and keep it aside. The member gets a copy of the cluster's data:")?;
        if self.from_errand {
            writeln!(
                f,
                "     rejoin.instance: {local_name}\n     rejoin.abandon_position: {data_id}\n     (properties; then deploy, and \
                 run this errand again)"
            )?;
            writeln!(f, "   or on that VM:")?;
        }
        writeln!(f, "     {REJOIN_COMMAND} \\\n       --abandon-data={data_id}")?;
        writeln!(f, "2. Salvage what only it has: first 1, then read the copy that was kept, and")?;
        writeln!(f, "   write what is missed, on the VM of this member as root:")?;
        writeln!(f, "{salvage}")?;
        if self.inconsistent {
            writeln!(f, "Compare before you give it up: the vote counts members, and tells not who is")?;
            writeln!(f, "right. One that was outvoted may be the only one that has a table, or a row;")?;
            writeln!(f, "then what it has is written into the others by 2. Neither the members nor the")?;
            write!(f, "errand bootstrap from it.")?;
            if self.applied_failed_writeset {
                writeln!(f, "\nIts log says that it carried out what the others failed at: look what they")?;
                writeln!(f, "failed with (\"initiates vote\" in mariadb.err.log). Where their disks were full,")?;
                write!(f, "say, it has what clients were told is committed, and they do not.")?;
            }
            return Ok(());
        }
        writeln!(f, "3. Go on from this member, and give up what the others committed since; it is")?;
        writeln!(f, "   kept on them:")?;
        writeln!(f, "     {}", stop.join("\n     "))?;
        writeln!(f, "     /var/vcap/jobs/bootstrap/bin/run --node {local_name}{accept}")?;
        write!(f, "     then start the others, and 1 on each of them")
    }
}

/// The commands that dump data which was set aside.
///
/// The server is waited for as long as it lives, and ended: two on one directory would break it. Its socket is in a
/// folder of its own, and what talks to it is its own user: what anybody else put there is not taken for it. The server
/// is that user from the beginning: before it gives root up, it opens a file in the data directory, through a link. The
/// dump has hashes of passwords.
pub struct SalvageInstructions<'a> {
    /// `mariadbd`.
    pub mariadbd_path: &'a Path,
    /// Its user.
    pub user: &'a str,
    /// The folder of the data.
    pub quarantine_dir: &'a str,
}

impl SalvageInstructions<'_> {
    /// The same for a member that has joined since.
    pub fn render_after_rejoin(&self) -> String {
        format!("What was set aside is read without Galera, as root:\n{self}")
    }
}

impl fmt::Display for SalvageInstructions<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let SalvageInstructions { mariadbd_path, user, quarantine_dir } = self;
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
