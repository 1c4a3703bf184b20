//! All programs of this release are one executable, which does what the name says that it was started with:
//! `galera-start`, `galera-ctl` and so on are links to it. So it is optimised and packed once and not for each, and a
//! VM that runs several has its code in memory once.

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitCode};

use app::bin::{agent, arbitrator, bootstrap, ctl, drain, hook, manuals, proxy, smoke, start, stream};
use host::{cli, say};

type ProgramMain = fn() -> ExitCode;

const PROGRAMS: [(&str, ProgramMain); 10] = [
    ("galera-agent", agent::main),
    ("galera-arbitrator", arbitrator::main),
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
    let mut args = std::env::args_os().skip(1);
    if let Some(program) = args.next() {
        if program == "manuals" {
            return manuals::main();
        }
        let error = Command::new("/proc/self/exe").arg0(program).args(args).exec();
        return cli::report_exit(env!("CARGO_PKG_NAME"), Err(error.into()));
    }
    // By no name at all it tells which links to make: packages/mariadb-galera/packaging and the lab ask.
    for (program, _) in PROGRAMS {
        say!("{program}");
    }
    ExitCode::SUCCESS
}
