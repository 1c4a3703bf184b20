//! Decides what one member does about one scheduled event.

/// The status of an event in this member's `mysql.event`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventStatus {
    Enabled,
    Disabled,
    /// The event does not run on this member. Galera's appliers set this status for both `ENABLE` and `DISABLE`.
    SlavesideDisabled,
}

#[derive(Debug, Clone, Copy)]
pub struct LocalEvent {
    pub status: EventStatus,
    /// Unix time of the last `CREATE EVENT` or `ALTER EVENT`, which is the same on all members.
    pub modified: u64,
    /// Whether the event's `AT` or `ENDS` time has passed.
    pub expired: bool,
}

/// The replicated record of whether an event should run, and on which member.
#[derive(Debug, Clone)]
pub struct EventRecord {
    pub enabled: bool,
    /// [`LocalEvent::modified`] when the record was written.
    pub modified: u64,
    pub owner: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventAction {
    /// Record the local status, with this member as the owner.
    Publish,
    /// Stop running the event on this member.
    Release,
    /// Become the owner and enable the event, once this action has been due for the takeover delay.
    Claim,
    /// Warn that no member has recorded the event, once this action has been due for the takeover delay.
    ReportUnrecorded,
}

/// Decides what member `me` must do about one scheduled event. `view` names the members of the primary component.
pub fn decide_event_action(
    event: LocalEvent,
    record: Option<&EventRecord>,
    me: &str,
    view: &[String],
) -> Option<EventAction> {
    let Some(record) = record else {
        return match event.status {
            EventStatus::SlavesideDisabled => (!event.expired).then_some(EventAction::ReportUnrecorded),
            EventStatus::Enabled | EventStatus::Disabled => Some(EventAction::Publish),
        };
    };
    let (is_newer, is_owner) = (event.modified > record.modified, record.owner == me);
    match event.status {
        // DISABLED is never stale: a later ENABLE on another member would have replaced it.
        EventStatus::Disabled => (record.enabled || is_newer).then_some(EventAction::Publish),
        EventStatus::Enabled if is_newer || (is_owner && !record.enabled) => Some(EventAction::Publish),
        EventStatus::Enabled => (!is_owner).then_some(EventAction::Release),
        // The previous owner may already have run an expired event.
        EventStatus::SlavesideDisabled => {
            (record.enabled && !event.expired && (is_owner || !view.contains(&record.owner)))
                .then_some(EventAction::Claim)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::EventAction::{Claim, Publish, Release, ReportUnrecorded};
    use super::EventStatus::{Disabled, Enabled, SlavesideDisabled};
    use super::*;

    #[test]
    fn only_the_owner_runs_an_enabled_event() {
        let view = ["me".to_owned(), "peer".to_owned()];
        for (case, status, modified, expired, record, expected) in [
            ("created here", Enabled, 1, false, None, Some(Publish)),
            ("created disabled", Disabled, 1, false, None, Some(Publish)),
            ("intent unknown", SlavesideDisabled, 1, false, None, Some(ReportUnrecorded)),
            ("running here", Enabled, 1, false, Some((true, "me")), None),
            ("running on a peer", SlavesideDisabled, 1, false, Some((true, "peer")), None),
            ("copied by an SST", Enabled, 1, false, Some((true, "peer")), Some(Release)),
            ("enabled here later", Enabled, 2, false, Some((false, "peer")), Some(Publish)),
            ("disabled in the same second", Disabled, 1, false, Some((true, "peer")), Some(Publish)),
            ("owner lost its disk", SlavesideDisabled, 1, false, Some((true, "me")), Some(Claim)),
            ("owner left", SlavesideDisabled, 1, false, Some((true, "gone")), Some(Claim)),
            ("owner left, disabled", SlavesideDisabled, 1, false, Some((false, "gone")), None),
            ("owner left, expired", SlavesideDisabled, 1, true, Some((true, "gone")), None),
        ] {
            let record = record.map(|(enabled, owner)| EventRecord { enabled, modified: 1, owner: owner.into() });
            let event = LocalEvent { status, modified, expired };
            assert_eq!(decide_event_action(event, record.as_ref(), "me", &view), expected, "{case}");
        }
    }
}
