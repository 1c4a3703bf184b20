//! The gate of `pre-stop` and of drain: waits until this member may leave, or says why it may not.

use std::time::{Duration, Instant};

use anyhow::Result;

use super::{Headway, LOOK_EVERY};
use crate::cluster::leave::{Free, Intent, NotNow, may_leave};
use crate::cluster::observation::MemberView;
use crate::config::MemberConfig;
use crate::host::observe;
use crate::peers::client::Client;
use crate::words::hooks::Told;

/// Waits until this member may leave. A state transfer is waited for until nothing has come of it for `bound`. Anything
/// else is looked at for `timeouts.gate`, longer than Galera takes to notice that a member is gone, and refused then.
pub fn wait_to_leave(
    config: &MemberConfig,
    intent: Intent,
    bound: Duration,
    mut tell: impl FnMut(&str),
) -> Result<Result<Free, NotNow>> {
    let (mut headway, mut in_doubt, mut told) = (Headway::new(), None::<Instant>, None);
    loop {
        let own = observe::own(config)?;
        let others = Client::ask_others(config, false);
        headway.look(others.iter().filter_map(MemberView::seen));
        let no = match may_leave(&own, &others, intent) {
            Ok(free) => return Ok(Ok(free)),
            Err(no) => no,
        };
        let doubted = if no.passes() { None } else { Some(in_doubt.unwrap_or_else(Instant::now)) };
        in_doubt = doubted;
        if headway.still() >= bound || doubted.is_some_and(|since| since.elapsed() >= config.timeouts.gate) {
            return Ok(Err(no));
        }
        if told.as_ref() != Some(&no) {
            tell(&Told::MayNotLeave(&no).to_string());
            told = Some(no);
        }
        std::thread::sleep(LOOK_EVERY);
    }
}
