//! The gate of `pre-stop` and of drain: waits until this member may leave, or says why it may not.

use std::time::Instant;

use anyhow::Result;

use super::{Headway, LOOK_EVERY};
use crate::cluster::leave::{Free, Intent, NotNow, may_leave};
use crate::cluster::observation::MemberView;
use crate::config::MemberConfig;
use crate::host::observe;
use crate::peers::client::Client;
use crate::words::hooks::Told;

/// However often it is asked, it has one bound: `timeouts.drain`.
pub struct Gate<'a> {
    config: &'a MemberConfig,
    intent: Intent,
    headway: Headway,
}

impl<'a> Gate<'a> {
    /// Its time runs from now.
    pub fn new(config: &'a MemberConfig, intent: Intent) -> Gate<'a> {
        Gate { config, intent, headway: Headway::new() }
    }

    /// Whether this member may leave at this moment.
    pub(super) fn look(&mut self) -> Result<Result<Free, NotNow>> {
        let own = observe::own(self.config)?;
        let others = Client::ask_others(self.config, false);
        self.headway.look(others.iter().filter_map(MemberView::seen));
        Ok(may_leave(&own, &others, self.intent))
    }

    /// Waits until it may. A state transfer is waited for until nothing has come of it for the bound. Anything else is
    /// looked at for `timeouts.gate`, longer than Galera takes to notice that a member is gone, and refused then.
    pub fn wait(&mut self, mut tell: impl FnMut(&str)) -> Result<Result<Free, NotNow>> {
        let (timeouts, mut in_doubt, mut told) = (&self.config.timeouts, None::<Instant>, None);
        loop {
            let no = match self.look()? {
                Ok(free) => return Ok(Ok(free)),
                Err(no) => no,
            };
            in_doubt = if no.passes() { None } else { Some(in_doubt.unwrap_or_else(Instant::now)) };
            if self.headway.still() >= timeouts.drain || in_doubt.is_some_and(|at| at.elapsed() >= timeouts.gate) {
                return Ok(Err(no));
            }
            if told.as_ref() != Some(&no) {
                tell(&Told::MayNotLeave(&no).to_string());
                told = Some(no);
            }
            std::thread::sleep(LOOK_EVERY);
        }
    }
}
