//! `galera-stream`: the filter through which `wsrep_sst_mariabackup` pipes an SST.

use std::fs::File;
use std::io::{Read, Write, stdin, stdout};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Result;
use clap::Parser;
use host::files::enlarge_pipe_buffer;
use host::mariadbd::sst_stream;
use host::program::command_line;
use protocol::exit_codes::ProgramExit;
use supervisor::quarantine::link_datadir_before_sst;

/// Compresses or decompresses an SST stream from standard input to standard output.
///
/// Exit codes: 0 done; 1 the stream is truncated or corrupt; 2 invalid arguments.
#[derive(Parser)]
#[command(version)]
enum Args {
    /// Compress the SST stream with zstd (on the donor)
    Pack,
    /// Decompress the SST stream if it is compressed, preserving tables that mariadb-backup would drop (on the joiner)
    Unpack {
        /// Path to member.yml. The member's data is quarantined before an SST if it may differ from the donor's
        #[arg(long)]
        config: PathBuf,
    },
}

pub fn main() -> ExitCode {
    command_line::run_main("galera-stream", |arguments: Args| {
        match arguments {
            Args::Pack => sst_stream::compress(stdin().lock(), stdout().lock())?,
            Args::Unpack { config } => unpack(&config)?,
        }
        Ok(ProgramExit::Done)
    })
}

/// The script unpacks two streams. The first announces the transfer, and is complete before any file is deleted. Only an
/// SST has the second, which goes to `.sst`.
fn unpack(config: &Path) -> Result<()> {
    const MAX_ANNOUNCEMENT_BYTES: u64 = 64 << 10;
    const IST_FILE: &str = "xtrabackup_ist";
    if std::env::current_dir()?.ends_with(".sst") {
        enlarge_pipe_buffer(stdin());
        enlarge_pipe_buffer(stdout());
        // `Stdout` would split each write at its last line feed.
        let output = File::from(stdout().as_fd().try_clone_to_owned()?);
        return sst_stream::decompress_and_repair(stdin().lock(), output);
    }
    let mut announcement = Vec::new();
    sst_stream::decompress_and_repair(stdin().lock().take(MAX_ANNOUNCEMENT_BYTES), &mut announcement)?;
    let is_sst = !announcement.is_empty() && !String::from_utf8_lossy(&announcement).contains(IST_FILE);
    if is_sst && let Some(path) = link_datadir_before_sst(&host::config::load(config)?)? {
        eprintln!("galera-stream: this member's data may differ from the donor's, and is kept in {}", path.display());
    }
    Ok(stdout().write_all(&announcement).and_then(|()| stdout().flush())?)
}
