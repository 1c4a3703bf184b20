//! `rejoin`: what giving this member's data up would lose, the other choices, and the decision (Q11).

use std::fmt::Display;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use clap::Args;
use serde::Deserialize;

use crate::cluster::join::{AtStake, may_abandon, may_join};
use crate::cluster::observation::{Host, MemberView, Observation};
use crate::cluster::primary::{Primaries, primaries};
use crate::cluster::standing::{Standing, Unknown};
use crate::config::{self, Config, MemberConfig};
use crate::exit::Exit;
use crate::galera::log_lines::LogFinding;
use crate::host::datadir::DataDir;
use crate::host::mariadbd::last_life;
use crate::host::observe::{self, free_bytes};
use crate::host::socket::{Reply, Request, ask};
use crate::peers::client::Client;
use crate::text::wrapped;
use crate::words::failure::Failure;
use crate::words::rejoin::{Choices, Refusal, Salvage, Told};
use crate::{say, words};

/// Pause between two questions whether `mariadbd` has ended.
const LOOK_EVERY: Duration = Duration::from_millis(300);

/// The decision of a person, or none.
#[derive(Debug, Clone, Args)]
pub struct Rejoin {
    /// The decision: this member's data is moved aside, and whatever only it has is not in the cluster. With a
    /// position, only where that is what it has
    #[arg(long, value_name = "POSITION", num_args = 0..=1, require_equals = true, default_missing_value = "")]
    abandon_data: Option<String>,
    /// Delete the data instead of keeping it aside, where there is no room for both
    #[arg(long, requires = "abandon_data")]
    delete: bool,
    /// Where no decision is given: a file that names one instance, and the position given up
    #[arg(long, value_name = "FILE")]
    decision: Option<PathBuf>,
}

/// `decision.yml` of job `rejoin`. An errand takes no arguments, and its properties stay in the manifest; so the
/// decision names the instance and the position that is given up, and means nothing once that is gone.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Decision {
    #[serde(default)]
    instance: Option<String>,
    #[serde(default)]
    abandon_position: Option<String>,
    delete: bool,
}

impl Config for Decision {
    fn fault(&self) -> Option<String> {
        (self.abandon_position.is_some() && self.instance.is_none())
            .then(|| "abandon_position: whose? instance is not given".into())
    }
}

/// What is to be done here.
#[derive(Debug, PartialEq, Eq)]
enum Wish {
    /// Nothing: tell.
    Tell,
    /// It is given up.
    Abandon {
        /// Without keeping it.
        delete: bool,
    },
}

impl Rejoin {
    /// Says what is at stake; with the decision, carries it out.
    pub fn run(&self, config: &MemberConfig) -> Result<Exit> {
        let seen = observe::own(config)?;
        let at = named(&seen);
        let wish = match (&self.abandon_data, &self.decision) {
            (Some(given), _) if given.is_empty() || *given == at => Wish::Abandon { delete: self.delete },
            (Some(given), _) => {
                let name = &config.instance;
                return Ok(refused(&Refusal::OtherData(name, &at, given)));
            }
            (None, None) => Wish::Tell,
            (None, Some(file)) => match wanted(&config::load(file)?, &config.instance, &seen.member.id, &at) {
                Ok(wish) => wish,
                Err(why) => return Ok(refused(&why)),
            },
        };
        let errand = self.decision.is_some() && self.abandon_data.is_none();
        if seen.wsrep.as_ref().is_some_and(|w| w.is_primary()) {
            say!("{}", Told::InPrimary(&config.instance));
            if let Some(kept) = seen.kept_aside.last() {
                say!("{}", salvage(config, kept).afterwards());
            }
            return Ok(Exit::Done);
        }
        let others = Client::ask_others(config, false);
        let primaries = primaries(others.iter().filter_map(|v| v.seen()));
        let stake = match may_abandon(&seen, &primaries) {
            Ok(stake) => stake,
            // An errand runs everywhere; where nothing was asked for, this is no failure.
            Err(why) if errand && wish == Wish::Tell => {
                tell(&Told::NotJoined(&config.instance, &why));
                return Ok(Exit::Done);
            }
            Err(why) => return Ok(refused(&why)),
        };
        tell(&Told::StandsAt(&config.instance, &seen.position));
        if stake == AtStake::NoData {
            say!("{}", Told::NoData);
            return Ok(Exit::Done);
        }
        tell(&Told::AtStake(&stake));
        if wish == Wish::Tell && joins(&seen, &primaries) {
            tell(if seen.deaths.recur() { &Told::Dies } else { &Told::Joins });
            return Ok(Exit::Done);
        }
        // The store may be a disk of this VM, of which only an agent's observation tells.
        let host = Host { backups: crate::host::backups::told(&config.paths.run_dir), ..Host::default() };
        let own = MemberView::own(config.split()?.0, Observation { host, ..seen.clone() });
        tell(&words::backup::protection::before_abandoning(&[others.as_slice(), &[own]].concat()));
        let room = room(config)?;
        match wish {
            Wish::Tell => {
                tell_choices(config, errand, &at, &seen);
                Ok(Exit::Done)
            }
            Wish::Abandon { delete: true } if errand && at == UNKNOWN => Ok(refused(&Refusal::Unnamed(&at))),
            Wish::Abandon { delete } if !room && !delete => Ok(refused(&Refusal::NoRoom(&at, errand))),
            Wish::Abandon { delete } => abandon(config, &seen, !delete),
        }
    }
}

/// Where nothing is known of the data that a person may give up.
const UNKNOWN: &str = "unknown";

/// The name of the data that a person may give up: where it stands. Where that is not known, the last primary view that
/// it was in, by this member's UUID there: it is another one as soon as the member has been in the cluster again, so
/// that a decision that stays in the manifest is never taken for one about later data.
fn named(seen: &Observation) -> String {
    match (seen.position.position(), seen.last_view()) {
        (Some(position), _) => position.to_string(),
        (None, Some(view)) => format!("{UNKNOWN}-since-{}", view.my_uuid),
        (None, None) => UNKNOWN.to_owned(),
    }
}

/// Whether the others found that its data differs. Who of them is right is not known.
fn voted_out(seen: &Observation) -> bool {
    matches!(&seen.position, Standing::Unknown { why: Unknown::VotedOut, .. }) || seen.is_voted_out()
}

fn joins(seen: &Observation, of: &Primaries) -> bool {
    matches!(of, Primaries::One(primary) if may_join(&seen.position, &seen.memory, primary).is_ok())
}

/// What the decision of an errand means on this instance.
fn wanted(decision: &Decision, name: &str, id: &str, at: &str) -> Result<Wish, String> {
    let here = decision.instance.as_ref().is_some_and(|given| given == name || given == id);
    match &decision.abandon_position {
        Some(given) if here && given == at => Ok(Wish::Abandon { delete: decision.delete }),
        Some(given) if here => Err(Refusal::OldDecision(name, at, given).to_string()),
        Some(_) | None => Ok(Wish::Tell),
    }
}

/// Whether there is room for the copy of the cluster's data beside what is kept; told too.
fn room(config: &MemberConfig) -> Result<bool> {
    let (size, free) =
        (DataDir::at(&config.mariadb.data_dir).size()?, free_bytes(&config.paths.state_dir).unwrap_or_default());
    say!("{}", Told::Room(size, free));
    // A copy of the cluster's data is about as large as this one.
    Ok(free > size + size / 10)
}

fn tell_choices(config: &MemberConfig, errand: bool, at: &str, seen: &Observation) {
    let kept = config.mariadb.data_dir.with_extension("abandoned-TIME").display().to_string();
    let voted_out = voted_out(seen);
    let succeeded_alone = voted_out && last_life(config).iter().any(LogFinding::succeeded_alone);
    let (cluster, me) = (&config.cluster, config.instance.as_str());
    say!("{}", Choices { cluster, me, at, errand, voted_out, succeeded_alone, salvage: salvage(config, &kept) });
}

fn salvage<'a>(config: &'a MemberConfig, kept: &'a str) -> Salvage<'a> {
    Salvage { program: &config.mariadb.program, user: &config.mariadb.user, kept }
}

fn abandon(config: &MemberConfig, seen: &Observation, keep: bool) -> Result<Exit> {
    let deadline = Instant::now() + config.timeouts.stop + config.timeouts.recover_stall;
    let (mut expect, mut told) = (seen.position.at_most(), false);
    loop {
        match ask(&config.paths.run_dir, &Request::Abandon { expect, keep })? {
            Reply::Done { text } => {
                tell(&Told::GivenUp(&text));
                return Ok(Exit::Done);
            }
            // While it ran, nothing told where its data goes to; what is given up is still all of it.
            Reply::Refused { why } => {
                // While it ran, less was known of where its data goes to; what is given up is all of it still.
                let found = if told { observe::own(config)?.position.at_most() } else { None };
                if found.is_none() || found == expect {
                    return Ok(refused(&why));
                }
                expect = found;
            }
            Reply::UnderWay { text } if Instant::now() >= deadline => bail!("{}", Failure::ServerStays(&text)),
            Reply::UnderWay { .. } => {
                if !told {
                    tell(&Told::EndsFirst);
                    told = true;
                }
                std::thread::sleep(LOOK_EVERY);
            }
            other => bail!("{}", Failure::OddReply(&other)),
        }
    }
}

fn tell(what: &impl ToString) {
    say!("{}", wrapped("", &what.to_string()));
}

fn refused(why: &impl Display) -> Exit {
    say!("{}", words::refused(why));
    Exit::Refused
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::every;

    #[test]
    fn q11_an_errands_decision_is_for_one_instance_and_what_it_has_now() {
        let decision = |instance: Option<&str>, position: Option<&str>| Decision {
            instance: instance.map(str::to_owned),
            abandon_position: position.map(str::to_owned),
            delete: false,
        };
        let abandoned = Some(Wish::Abandon { delete: false });
        let rows = [
            (decision(None, None), Some(Wish::Tell), "nothing was decided"),
            (decision(Some("mysql/2"), None), Some(Wish::Tell), "named, and not decided"),
            (decision(Some("mysql/1"), Some("u:9")), Some(Wish::Tell), "another one is named"),
            (decision(Some("mysql/2"), Some("u:9")), abandoned, "this one, and what it has"),
            (decision(Some("id-2"), Some("u:8")), None, "it has something else by now: never again without a look"),
        ];
        every(rows, |(given, expected, why)| {
            assert_eq!(wanted(&given, "mysql/2", "id-2", "u:9").ok(), expected, "{why}");
        });
        assert!(decision(None, Some("u:9")).fault().is_some());
    }
}
