//! `galera-stream`: what `wsrep_sst_mariabackup` pipes a state transfer through.

use std::io::{stdin, stdout};
use std::process::ExitCode;

use clap::Parser;
use mariadb_galera::cli;
use mariadb_galera::exit::Exit;
use mariadb_galera::host::stream;

/// Compresses a state transfer, from standard input to standard output.
///
/// Exit codes: 0 done; 1 the stream broke off, or is damaged; 2 wrong arguments.
#[derive(Parser)]
#[command(version)]
enum Arguments {
    /// Compress with zstd, on the donor
    Pack,
    /// Undo that if it was done, and keep the tables that mariadb-backup would remove, on the joiner
    Unpack,
}

pub fn main() -> ExitCode {
    cli::main("galera-stream", |arguments: Arguments| {
        match arguments {
            Arguments::Pack => stream::pack(stdin().lock(), stdout().lock())?,
            Arguments::Unpack => stream::unpack(stdin().lock(), stdout().lock())?,
        }
        Ok(Exit::Done)
    })
}
