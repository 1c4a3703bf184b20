//! All programs of this release are one executable, which does what the name says that it was started with:
//! `galera-start`, `galera-ctl` and so on are links to it. So it is optimised and packed once and not for each, and a
//! VM that runs several has its code in memory once.

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitCode};

use mariadb_galera::{cli, say};

/// One file a program: its arguments, and what it does with them.
mod programs {
    pub mod agent;
    pub mod arbitrator;
    pub mod backup;
    pub mod bootstrap;
    pub mod ctl;
    pub mod drain;
    pub mod hook;
    pub mod manuals;
    pub mod proxy;
    pub mod smoke;
    pub mod start;
    pub mod stream;
}
use programs::{agent, arbitrator, backup, bootstrap, ctl, drain, hook, manuals, proxy, smoke, start, stream};

type Program = fn() -> ExitCode;

const PROGRAMS: [(&str, Program); 11] = [
    ("galera-agent", agent::main),
    ("galera-arbitrator", arbitrator::main),
    ("galera-backup", backup::main),
    ("galera-bootstrap", bootstrap::main),
    ("galera-ctl", ctl::main),
    ("galera-drain", drain::main),
    ("galera-hook", hook::main),
    ("galera-proxy", proxy::main),
    ("galera-smoke", smoke::main),
    ("galera-start", start::main),
    ("galera-stream", stream::main),
];

fn main() -> ExitCode {
    let path = std::env::args_os().next().unwrap_or_default();
    let name = Path::new(&path).file_name();
    if let Some((_, main)) = PROGRAMS.iter().find(|(program, _)| name.is_some_and(|name| name == *program)) {
        return main();
    }
    // `cargo run -- galera-ctl status`: the first word says which.
    let mut words = std::env::args_os().skip(1);
    if let Some(program) = words.next() {
        if program == "manuals" {
            return manuals::main();
        }
        let error = Command::new("/proc/self/exe").arg0(program).args(words).exec();
        return cli::end(env!("CARGO_PKG_NAME"), Err(error.into()));
    }
    // By no name at all it tells which links to make: packages/mariadb-galera/packaging and the lab ask.
    for (program, _) in PROGRAMS {
        say!("{program}");
    }
    ExitCode::SUCCESS
}
