//! The smoke test: what a client of the cluster does, through every proxy, and seen on every member.

pub mod client;
pub mod config;

use std::time::Instant;

use anyhow::{Result, bail, ensure};

use crate::exit::Exit;
use crate::host::random::random_uuid;
use crate::say;
use crate::text::folded;
use crate::words::smoke::Told;
use client::Session;
use config::{Address, SmokeConfig};

/// Tries everything, tells each result in a line, and fails if one did.
pub fn run(config: &SmokeConfig) -> Result<Exit> {
    let (mut written, mut failures) = (0, 0);
    for entry in &config.entries {
        let (told, failed) = try_entry(config, entry);
        told.iter().for_each(|line| say!("{}", folded(line)));
        written += usize::from(failed == 0);
        failures += failed;
    }
    let (entries, members) = (config.entries.len(), config.members.len());
    if failures > 0 {
        bail!("{}", Told::Fails(failures, entries * (members + 1)));
    }
    say!("{}", folded(&Told::Serves(written, entries, members).to_string()));
    Ok(Exit::Done)
}

/// One write through an entry, looked for on each member. The lines to tell, and how many checks failed.
fn try_entry(config: &SmokeConfig, entry: &Address) -> (Vec<String>, usize) {
    let begun = Instant::now();
    let mut session = match write(config, entry) {
        Ok(session) => session,
        Err(e) => return (vec![Told::Failed(entry, &e).to_string()], 1 + config.members.len()),
    };
    let (by, took) = (session.served_by.clone(), begun.elapsed().as_millis());
    let mut told = vec![Told::Written(entry, &by, took).to_string()];
    let mut failed = 0;
    for member in &config.members {
        told.push(match read(config, member, &session) {
            Ok(()) => format!("  {}", Told::Read(member)),
            Err(e) => {
                failed += 1;
                format!("  {}", Told::Failed(member, &e))
            }
        });
    }
    if let Err(e) = session.drop_table() {
        failed += 1;
        told.push(Told::Failed(entry, &e).to_string());
    }
    (told, failed)
}

fn write(config: &SmokeConfig, entry: &Address) -> Result<Session> {
    let token = random_uuid()?.to_string();
    let mut session = Session::open(config, entry, &token)?;
    session.make_table()?;
    let written = session.write().and_then(|()| session.read_back());
    match written {
        Ok(found) if found.as_deref() == Some(&*token) => Ok(session),
        Ok(found) => {
            let _ = session.drop_table();
            bail!("{}", Told::Differs(&token, found.as_deref()))
        }
        Err(e) => {
            let _ = session.drop_table();
            Err(e)
        }
    }
}

fn read(config: &SmokeConfig, member: &Address, written: &Session) -> Result<()> {
    let mut session = Session::open(config, member, written.token())?;
    session.wait_for_what_was_committed()?;
    let found = session.read_back()?;
    ensure!(found.as_deref() == Some(written.token()), "{}", Told::Lacks);
    Ok(())
}
