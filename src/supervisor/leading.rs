//! Bringing the cluster back from here, where nobody is primary and this member is the one: the errand's
//! steps, on a thread of their own.

use std::sync::Arc;
use std::time::Instant;

use anyhow::Result;
use serde_json::json;

use super::{Event, Supervising};
use crate::cluster::bootstrap::Proof;
use crate::cluster::member::Member;
use crate::exit::Exit;
use crate::host::operator_hooks::{self, Hook};
use crate::log;
use crate::recovery::{self, Verdict};
use crate::words::recovery::Held;

impl Supervising {
    /// Holds the others, looks again, and begins if the proof still holds then.
    pub(super) fn recover_cluster(&mut self, proof: &Proof, seen: &[String]) {
        if !self.attempts.begin(Instant::now()) {
            return;
        }
        log::info("recovery.begun", &[("proof", proof)]);
        self.journal.record("recovery.begun", json!({ "proof": proof.to_string() }));
        let (config, events) = (Arc::clone(&self.config), self.events.clone());
        // In the order of the configuration, which is the order of holding for all.
        let is_seen = |m: &&Member| m.name == self.me.name || seen.contains(&m.name);
        let seen: Vec<Member> = config.cluster.members.iter().filter(is_seen).cloned().collect();
        let again = self.attempts.have_failed();
        std::thread::spawn(move || {
            let _ = events.send(Event::RecoveryEnded(recovery::by_itself(&config, &seen, again)));
        });
    }

    pub(super) fn recovery_ended(&mut self, result: Result<Verdict>) {
        let verdict = result.unwrap_or_else(|e| Verdict::failed(format!("{e:#}")));
        let failure = (verdict.exit != Exit::Done).then_some(verdict.text.as_str());
        if !self.attempts.end(failure, verdict.vetoed, Instant::now()) {
            return;
        }
        match failure {
            None => log::info("recovery.done", &[("result", &verdict.text)]),
            Some(why) => log::warn("recovery.not_done", &[("why", &why)]),
        }
        if verdict.exit == Exit::Failed {
            self.tell_failed(&verdict.text);
        }
        self.journal.record("recovery.ended", json!({ "exit": verdict.exit.code(), "text": verdict.text }));
    }

    /// The operator's hooks learn that it failed; nothing waits for them.
    fn tell_failed(&self, why: &str) {
        let Some(hooks) = self.config.hooks.clone() else { return };
        let facts = json!({ "cluster": self.config.cluster.name, "by": Held::ByMember(&self.me.name).to_string(), "result": why });
        std::thread::spawn(move || operator_hooks::run(&hooks, Hook::OnFailed, &facts, &mut || ()));
    }
}
