//! `forecast`: look at all members once, and tell what each failure would do.

use std::io::{Write, stdout};

use anyhow::{Context, Result};
use clap::Args;

use crate::cluster::forecast::forecast;
use crate::cluster::member::Member;
use crate::config::small::Whom;
use crate::exit::Exit;
use crate::peers::client::Client;
use crate::text::wrapped;
use crate::words::forecast::{document, page};

/// How to tell.
#[derive(Debug, Clone, Args)]
pub struct Wants {
    /// For programs: one JSON document with each single case, as docs/forecast.md describes it
    #[arg(long)]
    json: bool,
}

impl Wants {
    /// Looks and tells. Some failure stops any cluster, so a bad forecast is no failure of this command.
    pub fn run(&self, whom: &Whom) -> Result<Exit> {
        let members: Vec<&Member> = whom.cluster.members.iter().collect();
        let views = Client::new(&whom.agents, whom.ask, whom.galera_port).observe_through_others(&members);
        let found = forecast(&whom.cluster, &views);
        let text = match &found {
            _ if self.json => format!("{:#}", document(&whom.cluster.name, &found)),
            Ok(found) => page(&whom.cluster.name, found),
            Err(no) => wrapped("", &no.to_string()),
        };
        writeln!(stdout(), "{text}").context("write to stdout")?;
        Ok(if found.is_ok() { Exit::Done } else { Exit::Refused })
    }
}
