//! The `galera-backup` executable.

fn main() -> std::process::ExitCode {
    backup::cli::main()
}
