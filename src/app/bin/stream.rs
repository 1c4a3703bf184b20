//! `galera-stream`: what `wsrep_sst_mariabackup` pipes a state transfer through.

use std::io::{stdin, stdout};
use std::process::ExitCode;

use clap::Parser;
use host::{cli, sst_stream};
use protocol::exit::ProgramExit;

/// Compresses a state transfer, from standard input to standard output.
///
/// Exit codes: 0 done; 1 the stream broke off, or is damaged; 2 wrong arguments.
#[derive(Parser)]
#[command(version)]
enum Args {
    /// Compress with zstd, on the donor
    Pack,
    /// Undo that if it was done, and keep the tables that mariadb-backup would remove, on the joiner
    Unpack,
}

pub fn main() -> ExitCode {
    cli::run_main("galera-stream", |arguments: Args| {
        match arguments {
            Args::Pack => sst_stream::compress(stdin().lock(), stdout().lock())?,
            Args::Unpack => sst_stream::decompress_and_repair(stdin().lock(), stdout().lock())?,
        }
        Ok(ProgramExit::Done)
    })
}
