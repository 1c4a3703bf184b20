//! Multi-call executable: `galera-start`, `galera-ctl` and the other programs are links to it, and `argv[0]` selects
//! the program. The shared code is therefore compiled and packaged once, and is in memory once per VM.

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::ExitCode;

use cli::bin::{agent, arbitrator, bootstrap, ctl, ctl_shell_setup, drain, hook, proxy, smoke, start, stream};
use host::print_line;
use host::processes::child_command::own_program_command;
use host::program::{command_line, watchdog};
use protocol::exit_codes::ProgramExit;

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
    // Otherwise the first argument names the program, as in `cargo run -- galera-ctl status`.
    let mut args = std::env::args_os().skip(1);
    if let Some(program) = args.next() {
        if program == "manuals" || program == "add-to-path" {
            return ctl_shell_setup::main();
        }
        if program == watchdog::SUBCOMMAND {
            let result = watchdog::watch_parent(&args.next().unwrap_or_default().to_string_lossy());
            return command_line::print_error_and_get_exit_code("galera-watchdog", result.map(|()| ProgramExit::Done));
        }
        let error = own_program_command("/proc/self/exe").arg0(program).args(args).exec();
        return command_line::print_error_and_get_exit_code(env!("CARGO_PKG_NAME"), Err(error.into()));
    }
    // Without arguments, list the program names. packages/mariadb-galera/packaging and the test lab create the links
    // from this list.
    for (program, _) in PROGRAMS {
        print_line!("{program}");
    }
    ExitCode::SUCCESS
}
