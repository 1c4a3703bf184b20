//! `galera-stream`: the compression filter through which `wsrep_sst_mariabackup` pipes an SST.

use std::io::{stdin, stdout};
use std::process::ExitCode;

use clap::Parser;
use host::mariadbd::sst_stream;
use host::program::command_line;
use protocol::exit_codes::ProgramExit;

/// Compresses or decompresses an SST stream from standard input to standard output.
///
/// Exit codes: 0 done; 1 the stream is truncated or corrupt; 2 invalid arguments.
#[derive(Parser)]
#[command(version)]
enum Args {
    /// Compress the SST stream with zstd (on the donor)
    Pack,
    /// Decompress the SST stream if it is compressed, preserving tables that mariadb-backup would drop (on the joiner)
    Unpack,
}

pub fn main() -> ExitCode {
    command_line::run_main("galera-stream", |arguments: Args| {
        match arguments {
            Args::Pack => sst_stream::compress(stdin().lock(), stdout().lock())?,
            Args::Unpack => sst_stream::decompress_and_repair(stdin().lock(), stdout().lock())?,
        }
        Ok(ProgramExit::Done)
    })
}
