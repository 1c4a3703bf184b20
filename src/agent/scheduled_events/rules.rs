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
    /// Whether the member that executed that statement has had time to publish the status.
    pub is_settled: bool,
    /// Whether the event's `AT` or `ENDS` time has passed.
    pub expired: bool,
}

/// The replicated record of whether an event should run.
#[derive(Debug, Clone)]
pub struct EventRecord {
    pub enabled: bool,
    /// [`LocalEvent::modified`] when the record was written.
    pub modified: u64,
    pub recorded_by: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventAction {
    /// Record the local status.
    Publish,
    /// Disable the event on this member only, so that it does not run again when this member becomes the writer.
    DisableLocally,
    EnableLocally,
    /// Warn that no member has recorded the event.
    ReportUnrecorded,
}

/// Decides what member `me` must do about one scheduled event.
pub fn decide_event_action(
    event: LocalEvent,
    record: Option<&EventRecord>,
    me: &str,
    is_writer: bool,
) -> Option<EventAction> {
    let Some(record) = record else {
        return match event.status {
            EventStatus::SlavesideDisabled => {
                (!event.expired && event.is_settled).then_some(EventAction::ReportUnrecorded)
            }
            EventStatus::Enabled | EventStatus::Disabled => Some(EventAction::Publish),
        };
    };
    let is_newer = event.modified > record.modified;
    let was_enabled_again_here = record.recorded_by == me && !record.enabled;
    let should_run = is_writer && record.enabled;
    match event.status {
        // DISABLED is never stale: a later ENABLE on another member would have replaced it.
        EventStatus::Disabled => (record.enabled || is_newer).then_some(EventAction::Publish),
        EventStatus::Enabled if is_newer || was_enabled_again_here => Some(EventAction::Publish),
        EventStatus::Enabled => (!should_run).then_some(EventAction::DisableLocally),
        // The previous writer may already have run an expired event.
        EventStatus::SlavesideDisabled => {
            (should_run && event.is_settled && !event.expired).then_some(EventAction::EnableLocally)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::EventAction::{DisableLocally, EnableLocally, Publish, ReportUnrecorded};
    use super::EventStatus::{Disabled, Enabled, SlavesideDisabled};
    use super::*;

    #[test]
    fn only_the_writer_runs_an_enabled_event() {
        let event = |status| LocalEvent { status, modified: 1, is_settled: true, expired: false };
        let inactive = event(SlavesideDisabled);
        for (case, event, record, is_writer, expected) in [
            ("created here", event(Enabled), None, true, Some(Publish)),
            ("created disabled", event(Disabled), None, false, Some(Publish)),
            ("intent unknown", inactive, None, true, Some(ReportUnrecorded)),
            ("running here", event(Enabled), Some((true, "peer")), true, None),
            ("running on the writer", inactive, Some((true, "me")), false, None),
            ("a former writer", event(Enabled), Some((true, "me")), false, Some(DisableLocally)),
            (
                "enabled here later",
                LocalEvent { modified: 2, ..event(Enabled) },
                Some((false, "peer")),
                false,
                Some(Publish),
            ),
            ("enabled in the same second", event(Enabled), Some((false, "me")), true, Some(Publish)),
            ("disabled in the same second", event(Disabled), Some((true, "peer")), false, Some(Publish)),
            ("a late record disables it", event(Enabled), Some((false, "peer")), true, Some(DisableLocally)),
            ("a new writer", inactive, Some((true, "peer")), true, Some(EnableLocally)),
            ("just altered on a peer", LocalEvent { is_settled: false, ..inactive }, Some((true, "peer")), true, None),
            ("a new writer, disabled", inactive, Some((false, "peer")), true, None),
            ("a new writer, expired", LocalEvent { expired: true, ..inactive }, Some((true, "peer")), true, None),
        ] {
            let record = record.map(|(enabled, by)| EventRecord { enabled, modified: 1, recorded_by: by.into() });
            assert_eq!(decide_event_action(event, record.as_ref(), "me", is_writer), expected, "{case}");
        }
    }
}
