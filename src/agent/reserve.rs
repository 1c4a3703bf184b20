//! A member that is out, or held down after a stall, serves where no other one does. Clients have no writer until it
//! knows that, so it asks the others each second.

use std::collections::BTreeMap;
use std::sync::mpsc::SyncSender;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::Result;

use crate::cluster::health::{Fitness, unhindered};
use crate::cluster::moves::avoided;
use crate::cluster::observation::Observation;
use crate::config::MemberConfig;
use crate::peers::client::Client;
use crate::peers::handover::proxies;

const EVERY: Duration = Duration::from_secs(1);
/// So long a member is taken to serve on while its agent does not answer: as long as Galera waits for a member.
const MISSED: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Default)]
pub(super) struct Reserve(Arc<Mutex<Option<bool>>>);

impl Reserve {
    /// Looks until the process ends, and has health judged anew by `nudge` at each change.
    pub(super) fn begin(
        config: MemberConfig,
        fitness: Fitness,
        keeps_away: impl Fn() -> bool + Send + 'static,
        nudge: SyncSender<()>,
    ) -> Result<Reserve> {
        let reserve = Reserve::default();
        let known = Arc::clone(&reserve.0);
        std::thread::Builder::new().name("reserve".into()).spawn(move || {
            let mut served = BTreeMap::new();
            loop {
                let now = keeps_away().then(|| look(&config, fitness, &mut served));
                if now.is_none() {
                    served.clear();
                }
                if std::mem::replace(&mut *known.lock().unwrap_or_else(PoisonError::into_inner), now) != now {
                    // A nudge that is there already serves as well.
                    let _ = nudge.try_send(());
                }
                std::thread::sleep(EVERY);
            }
        })?;
        Ok(reserve)
    }

    /// Whether another member takes new clients; known only while this one keeps them away, or is alone in its group.
    pub(super) fn another_serves(&self, own: &Observation) -> Option<bool> {
        let alone = own.wsrep.as_ref().is_some_and(|wsrep| wsrep.members_with_data() == 1);
        if alone { Some(false) } else { *self.0.lock().unwrap_or_else(PoisonError::into_inner) }
    }
}

/// One that stands aside does not count: so its clients can come here before it stops. `served` has when each
/// member last did.
fn look(config: &MemberConfig, fitness: Fitness, served: &mut BTreeMap<u32, Option<Instant>>) -> bool {
    let (client, Ok((_, others))) = (Client::of(config), config.split()) else { return false };
    for view in client.observe_latest(&others) {
        let stands_aside = || proxies(&client, &view.member).is_ok_and(|said| avoided(&said));
        let last = served.entry(view.member.index).or_insert_with(|| Some(Instant::now()));
        *last = match view.seen() {
            Some(seen) => (unhindered(seen, fitness) && !stands_aside()).then(Instant::now),
            None => last.filter(|at| at.elapsed() < MISSED),
        };
    }
    served.values().any(Option::is_some)
}
