//! Has the cluster go on from restored data, which lies ready beside this member's.
//!
//! All members are held and stopped. This one takes the restored data, with an incarnation that names the positions
//! which a person gave up. A forced recovery begins from it, and by the join rule the others set their data aside.
//! Interrupted before that data is taken, the holds end and the cluster comes back as it was. After that, the members
//! have two histories, and wait for a person; those that do not reach this one may go on with the old data.

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result, anyhow, bail, ensure};

use super::hold::Holder;
use super::progress::Progress;
use super::{ATTEMPTS, Errand, LOOK_EVERY, Verdict, following};
use crate::cluster::backup::going_back::{
    Consent, begun_by, forced_by, history, may_go_back, may_stop, obedient, present_histories, serving,
};
use crate::cluster::leading::{Came, Message};
use crate::cluster::lineage::Incarnation;
use crate::cluster::member::Member;
use crate::cluster::observation::{MemberView, Observation, Phase, looked};
use crate::config::MemberConfig;
use crate::exit::Exit;
use crate::galera::position::Position;
use crate::host::random::random_uuid;
use crate::host::socket::{Reply, Request, ask};
use crate::peers::messages::tell;
use crate::words::backup::restore::Step;
use crate::words::failure::Failure;
use crate::words::recovery::doing;
use crate::{log, say, words};

/// The data that lies ready.
#[derive(Debug)]
pub struct Restored<'a> {
    /// The backup's name.
    pub backup: &'a str,
    /// The same with the moment, for the lineage.
    pub proof: String,
    /// Where it stands, in a history of its own.
    pub position: Position,
    /// Its size.
    pub bytes: u64,
}

/// Does it, and tells a person how it goes.
pub fn go_back(config: &MemberConfig, log_dir: &Path, restored: &Restored, consent: &Consent) -> Result<Exit> {
    let me = &config.instance;
    let mut errand = Errand {
        progress: Progress::begin(log_dir, me),
        owner: Step::Owner(me).to_string(),
        journal: None,
        ..Errand::of_member(config)
    };
    // Hours of work would be gone for an agent that misses one look.
    let since = Instant::now();
    let views = loop {
        let views = errand.look();
        match may_go_back(&views, me, consent, restored.bytes) {
            Ok(()) => break views,
            Err(why) if since.elapsed() < errand.timeouts.stop => {
                errand.progress.line(Step::Waits(&why, errand.timeouts.stop.as_secs()))
            }
            Err(why) => {
                errand.progress.finish(&words::refused(&why));
                return Ok(Exit::Refused);
            }
        }
        std::thread::sleep(4 * LOOK_EVERY);
    };
    say!("{}", Step::Stops);
    let members: Vec<&Member> = views.iter().filter(|view| obedient(view).is_some()).map(|view| &view.member).collect();
    let holder = Holder { client: &errand.client, order: random_uuid()?, owner: &errand.owner, by_a_person: true };
    let taken = errand.stop_all(&holder, &members, me, consent).and_then(|at_rest| {
        take(config, &holder, &at_rest, restored)?;
        // What follows is forced, from whatever this member has.
        let has_it = |o: &Observation| o.member.name == *me && o.position.position() == Some(restored.position);
        let at_rest = errand.stop_all(&holder, &members, me, consent)?;
        ensure!(at_rest.iter().filter_map(MemberView::seen).any(has_it), "{}", Failure::NotAt(me, restored.position));
        Ok(forced_by(&config.cluster, &at_rest, me, consent))
    });
    holder.release(&members, None);
    errand.force = Some(taken.context(Step::BrokeOff.to_string())?);

    say!("{}", Step::Begins(me));
    let begun = errand.begin_restored(restored.position);
    errand.wait_for_evidence();
    let out = begun.context(Step::BrokeOff.to_string())?;
    errand.progress.finish(&Step::Restored(&restored.proof, &out).to_string());
    Ok(if out.iter().all(|name| consent.accept_missing.contains(name)) { Exit::Done } else { Exit::Failed })
}

impl Errand {
    /// Holds and stops these, and returns how they stand then. `me` goes first: so another member has all that was
    /// committed, and a person can undo the restore from there.
    fn stop_all(&self, holder: &Holder, members: &[&Member], me: &str, consent: &Consent) -> Result<Vec<MemberView>> {
        for member in members {
            match holder.take(member) {
                Came::HeldBy(leader) => bail!("{}", Failure::HeldBy(&member.name, &leader.owner)),
                Came::Refused(why) => bail!(why),
                _ => {}
            }
        }
        let rests =
            |o: &Observation| o.process.is_none() && o.supervisor.present().is_some_and(|s| s.phase == Phase::Held);
        let (mut since, mut progress) = (Instant::now(), (0, 0));
        loop {
            holder.renew(members)?;
            let views = self.client.observe(members);
            may_stop(&views, consent).map_err(|why| anyhow!("{why}"))?;
            // One after the other, from the last one: proxies write on the first.
            let running = views.iter().filter(|view| !view.seen().is_some_and(rests));
            let Some(next) = running.max_by_key(|view| view.member.name == me) else { return Ok(views) };
            let told = tell(&self.client, holder.order, &next.member, &Message::Stop);
            let now = (views.iter().filter_map(MemberView::seen).filter(|o| rests(o)).count(), looked(&views));
            if now > progress {
                (since, progress) = (Instant::now(), now);
            } else if since.elapsed() > self.timeouts.stop {
                told?;
                bail!("{}", Failure::NoProgress(self.timeouts.stop, &doing(next)));
            }
            std::thread::sleep(LOOK_EVERY);
        }
    }

    /// The data is taken, and the cluster is down: an agent that misses some looks is waited for. So is a member that
    /// has begun a recovery by itself, as the only one of a cluster does.
    fn wait_until_free(&mut self, at: Position) -> Result<()> {
        let since = Instant::now();
        loop {
            let views = self.look();
            let seen: Vec<&Observation> = views.iter().filter_map(MemberView::seen).collect();
            let serving = serving(&views);
            if !serving.is_empty() {
                let restored = present_histories(seen.iter().copied()) == [at.history()];
                ensure!(restored, "{}", Failure::OldDataServes(&serving));
                return Ok(());
            }
            let late = since.elapsed() > self.timeouts.stop;
            match (self.force.as_ref().and_then(|force| force.untold(&seen)), following::leader(&views)) {
                (Some(why), _) if late => bail!("{why}"),
                (Some(why), _) => self.progress.line(Step::Waits(&why, self.timeouts.stop.as_secs())),
                (None, Some(leader)) if !late => self.progress.line(words::recovery::Step::Follows(&leader)),
                (None, _) => return Ok(()),
            }
            std::thread::sleep(LOOK_EVERY);
        }
    }

    /// Recovers until the restored history serves, and waits for those that join. Returns who does not.
    fn begin_restored(&mut self, at: Position) -> Result<Vec<String>> {
        let mut verdict = Verdict::failed("");
        for _ in 0..ATTEMPTS {
            self.wait_until_free(at)?;
            verdict = self.recover(false)?;
            let views = self.look();
            if !serving(&views).is_empty() && history(&views) == at.history() {
                self.waited_for_joiners(&views);
                let serving = serving(&self.look());
                return Ok(views.into_iter().map(|view| view.member.name).filter(|it| !serving.contains(it)).collect());
            }
            std::thread::sleep(4 * LOOK_EVERY);
        }
        bail!("{}", Failure::NotServed(&verdict.text))
    }
}

fn take(config: &MemberConfig, holder: &Holder, at_rest: &[MemberView], restored: &Restored) -> Result<()> {
    let (past, next) = begun_by(at_rest, &config.instance, random_uuid()?, restored.position);
    let (proof, backup) = (restored.proof.clone(), restored.backup.to_owned());
    let lineage = past.with(Incarnation { at: log::now(), proof, restored: Some(backup), ..next });
    match ask(&config.paths.run_dir, &Request::GoBack { order: holder.order, lineage })? {
        // With a slow disk it is still at it.
        Reply::Done { text } | Reply::UnderWay { text } => say!("{}", Step::Took(&config.instance, &text)),
        Reply::Refused { why } => bail!(why),
        other => bail!("{}", Failure::OddReply(&other)),
    }
    Ok(())
}
