//! BOSH's lifecycle hooks of job `mariadb`: they ask the rules of [`crate::cluster`], wait within their bounds,
//! and tell what for. BOSH itself bounds none of them.

pub mod drain;
pub mod gate;
pub mod post_deploy;
pub mod post_start;
pub mod post_stop;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::cluster::leading::Climb;
use crate::cluster::observation::Observation;
use crate::say;
use crate::words::hooks::Told;

/// Pause between two looks.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// How far members have come on their way up, by the rule of [`Climb`].
struct Headway {
    begun: Instant,
    climbs: BTreeMap<String, Climb>,
}

impl Headway {
    fn new() -> Headway {
        Headway { begun: Instant::now(), climbs: BTreeMap::new() }
    }

    /// After another look at these.
    fn look<'a>(&mut self, seen: impl IntoIterator<Item = &'a Observation>) {
        let now = self.begun.elapsed();
        for of in seen {
            let climb = self.climbs.entry(of.member.name.clone()).or_insert_with(|| Climb::new(now));
            *climb = climb.shown(of, now);
        }
    }

    /// When one of them last came further, counted from the beginning.
    fn last(&self) -> Duration {
        self.climbs.values().map(Climb::since).max().unwrap_or_default()
    }

    /// For how long none of them has.
    fn still(&self) -> Duration {
        self.begun.elapsed().saturating_sub(self.last())
    }
}

/// Tells what is waited for: each new sentence once, and the present one again now and then.
struct Teller {
    last: String,
    told: Instant,
}

/// How often an unchanged sentence is told again.
const TELL_EVERY: Duration = Duration::from_secs(30);

impl Teller {
    fn new() -> Teller {
        Teller { last: String::new(), told: Instant::now() }
    }

    fn tell(&mut self, instance: &str, what: Told) {
        let what = what.to_string();
        if self.last != what || self.told.elapsed() >= TELL_EVERY {
            say!("{} {instance} {what}", crate::log::now());
            (self.last, self.told) = (what, Instant::now());
        }
    }
}
