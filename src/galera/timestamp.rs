//! Timestamps in the formats of log files and command-line arguments.

use std::fmt;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use chrono::format::{self, Parsed, StrftimeItems};
use chrono::{FixedOffset, NaiveDate, NaiveDateTime, NaiveTime, Offset, Utc};
use serde::{Deserialize, Serialize};

/// A point in time, in milliseconds since the Unix epoch.
///
/// MariaDB writes its error log in the VM's local time, which is UTC on BOSH stemcells.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Timestamp(pub u64);

impl Timestamp {
    /// Parses an RFC 3339 time such as `2026-11-21T08:39:15.123+02:00`. A space may replace the `T`, and the seconds
    /// or the whole time of day may be omitted. A time without an offset is UTC.
    ///
    /// Also accepts what this release, BOSH and MariaDB print: `2026-11-21 08:39:15 UTC`, the same with `+0000 UTC` or
    /// with an hour of one digit, `Sat Nov 21 08:39:15 UTC 2026`, and `20261121T083915Z`.
    ///
    /// Returns `None` for any other text, and for times before 1970.
    pub fn parse(text: &str) -> Option<Timestamp> {
        // RFC 3339 allows a lowercase `t` and `z`. A time that is copied from a wrapped message has a line break.
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ").to_ascii_uppercase();
        let utc_forms = ["%a %b %e %T UTC %Y", "%Y%m%dT%H%M%SZ"];
        if let Some(time) = utc_forms.iter().find_map(|form| NaiveDateTime::parse_from_str(&text, form).ok()) {
            return Timestamp::from_local(time, Utc.fix());
        }
        match text.strip_suffix("UTC") {
            // With another offset, the text would contradict itself.
            Some(rest) => Timestamp::parse_rfc3339(&format!("{}Z", rest.replace(" +0000 ", "").trim_end())),
            None => Timestamp::parse_rfc3339(&text),
        }
    }

    fn parse_rfc3339(text: &str) -> Option<Timestamp> {
        // chrono accepts fields of one digit, so it would misread a time that has been cut off.
        const HOUR_FIELD: usize = 3;
        let fields = text.split('.').next()?.split(|c: char| !c.is_ascii_digit());
        if fields.enumerate().any(|(index, field)| field.len() == 1 && index != HOUR_FIELD) {
            return None;
        }
        let (date, rest) = NaiveDate::parse_and_remainder(text, "%F").ok()?;
        let (time, zone) = match rest.strip_prefix(['T', ' ']) {
            Some(clock) => ["%T%.f", "%R"].iter().find_map(|form| NaiveTime::parse_and_remainder(clock, form).ok())?,
            // `2026-11-21-14` may mean an hour or an offset.
            None if rest.len() == "-14".len() => return None,
            None => (NaiveTime::MIN, rest),
        };
        let offset = if zone.is_empty() { Utc.fix() } else { parse_utc_offset(zone)? };
        Timestamp::from_local(date.and_time(time), offset)
    }

    fn from_local(local: NaiveDateTime, offset: FixedOffset) -> Option<Timestamp> {
        local.and_local_timezone(offset).single()?.timestamp_millis().try_into().ok().map(Timestamp)
    }

    /// Splits a log line into its leading timestamp and the rest. Accepts `2017-10-21 21:57:32 1 [Note] ...`,
    /// `171021 21:56:54 mysqld_safe ...` and this release's RFC 3339 format. MariaDB pads the hour with a space.
    /// An offset such as `+02:00` or `+0200` is applied. A time without one is taken to be UTC.
    pub fn parse_log_prefix(line: &str) -> Option<(Timestamp, &str)> {
        // chrono would skip the indentation of a continuation line.
        if !line.starts_with(|first: char| first.is_ascii_digit()) {
            return None;
        }
        let forms = ["%F %T%.f", "%FT%T%.f", "%y%m%d %T"];
        let (local, rest) = forms.iter().find_map(|form| NaiveDateTime::parse_and_remainder(line, form).ok())?;
        let (zone, after_zone) = rest.split_once(' ').unwrap_or((rest, ""));
        let (offset, rest) = parse_utc_offset(zone).map_or((Utc.fix(), rest), |offset| (offset, after_zone));
        Some((Timestamp::from_local(local, offset)?, rest.trim_start()))
    }

    pub fn saturating_sub(self, duration: Duration) -> Timestamp {
        Timestamp(self.0.saturating_sub(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)))
    }

    /// Returns the milliseconds from `earlier` to this timestamp, or 0 if `earlier` is later.
    pub fn millis_since(self, earlier: Timestamp) -> u64 {
        self.0.saturating_sub(earlier.0)
    }

    /// Formats the time of day as `HH:MM:SS` in UTC.
    pub fn time_of_day(self) -> String {
        self.to_string().split_off(11)
    }

    /// Formats the timestamp as RFC 3339 in UTC, with milliseconds.
    pub fn to_rfc3339(self) -> String {
        humantime::format_rfc3339_millis(SystemTime::from(self)).to_string()
    }
}

/// Parses `Z`, `+02:00`, `+0200` or `+02`.
fn parse_utc_offset(zone: &str) -> Option<FixedOffset> {
    let mut parsed = Parsed::new();
    format::parse(&mut parsed, zone, StrftimeItems::new("%#z")).ok()?;
    parsed.to_fixed_offset().ok()
}

impl From<SystemTime> for Timestamp {
    fn from(time: SystemTime) -> Timestamp {
        let elapsed = time.duration_since(UNIX_EPOCH).unwrap_or_default();
        Timestamp(u64::try_from(elapsed.as_millis()).unwrap_or_default())
    }
}

impl From<Timestamp> for SystemTime {
    fn from(timestamp: Timestamp) -> SystemTime {
        // The last second of the year 9999; humantime cannot format later times.
        const MAX_MILLIS: u64 = 253_402_300_799_000;
        UNIX_EPOCH + Duration::from_millis(timestamp.0.min(MAX_MILLIS))
    }
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = humantime::format_rfc3339_seconds(SystemTime::from(*self)).to_string();
        f.write_str(&text.replace('T', " ").replace('Z', ""))
    }
}

/// Formats a duration with at most two units: `37 s`, `2 min 5 s`, `1 d 23 h`.
pub fn format_duration_ms(milliseconds: u64) -> String {
    let seconds = milliseconds / 1000;
    match seconds {
        0 => format!("{milliseconds} ms"),
        1..60 => format!("{seconds} s"),
        60..3600 => format!("{} min {} s", seconds / 60, seconds % 60),
        3600..86400 => format!("{} h {} min", seconds / 3600, seconds / 60 % 60),
        _ => format!("{} d {} h", seconds / 86400, seconds / 3600 % 24),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::table_test::check_all_rows;

    #[test]
    fn all_log_timestamp_formats_are_parsed() {
        let at = Timestamp::parse("2017-10-21T21:57:32Z").unwrap();
        for line in [
            "2017-10-21 21:57:32 140046406944640 [Note] x",
            "2017-10-21T21:57:32.000Z INFO x",
            "171021 21:57:32 mysqld_safe x",
            "2017-10-21 21:57:32",
            "2017-10-21T23:57:32.000000+02:00 0 [Note] x",
            "2017-10-21T16:27:32-0530 db1 x",
        ] {
            assert_eq!(Timestamp::parse_log_prefix(line).map(|(m, _)| m), Some(at), "{line}");
        }
        let (early, rest) = Timestamp::parse_log_prefix("261121  0:39:29 [ERROR] mysqld got signal 11 ;").unwrap();
        assert_eq!((early.to_string().as_str(), rest), ("2026-11-21 00:39:29", "[ERROR] mysqld got signal 11 ;"));
        assert_eq!(Timestamp::parse_log_prefix("2026-11-21  8:39:15 0 [Note] x").unwrap().0.time_of_day(), "08:39:15");
        let (precise, rest) = Timestamp::parse_log_prefix("2026-11-21T08:39:15.25Z x").unwrap();
        assert_eq!((precise.0 % 1000, rest), (250, "x"));
        for line in ["", "\t0: 08bc8243, mysql/0", "View:", "2026-13-41 25:61:61 x", "1234567890 x", "é26121  0:39:29"]
        {
            assert_eq!(Timestamp::parse_log_prefix(line), None, "{line}");
        }
        assert_eq!(
            Timestamp::parse("2017-10-21 21:57").unwrap().millis_since(Timestamp::parse("2017-10-21").unwrap()),
            79_020_000
        );
    }

    #[test]
    fn utc_offset_is_applied_or_the_time_is_rejected() {
        let rows = [
            ("2026-12-26T12:25:03.120Z", Some("2026-12-26T12:25:03.120Z")),
            ("2026-12-26T14:25:03.120+02:00", Some("2026-12-26T12:25:03.120Z")),
            ("2026-12-26T14:25:03+02:00", Some("2026-12-26T12:25:03.000Z")),
            ("2026-12-26 23:25-05:30", Some("2026-12-27T04:55:00.000Z")),
            ("2026-12-26T12:25:03-00:00", Some("2026-12-26T12:25:03.000Z")),
            ("2026-12-26t12:25:03z", Some("2026-12-26T12:25:03.000Z")),
            ("2026-12-27T02:10:03.123456789012+13:45", Some("2026-12-26T12:25:03.123Z")),
            ("2026-12-26T14:25:03.120+0200", Some("2026-12-26T12:25:03.120Z")),
            ("2026-12-26 14:25:03 +02", Some("2026-12-26T12:25:03.000Z")),
            ("2026-12-26+02:00", Some("2026-12-25T22:00:00.000Z")),
            ("2026-12-26 12:25:03 UTC", Some("2026-12-26T12:25:03.000Z")),
            ("2026-12-26\n  12:25:03\u{a0}utc\r\n", Some("2026-12-26T12:25:03.000Z")),
            ("2026-12-26 12:25:03.12 +0000 UTC", Some("2026-12-26T12:25:03.120Z")),
            ("2026-12-26 14:25:03 +02:00", Some("2026-12-26T12:25:03.000Z")),
            ("2026-12-26 14:25 +0200", Some("2026-12-26T12:25:00.000Z")),
            ("2026-12-26  8:25:03", Some("2026-12-26T08:25:03.000Z")),
            ("Sat Dec 26 12:25:03 UTC 2026", Some("2026-12-26T12:25:03.000Z")),
            ("Wed Jan  6 14:38:19 UTC 2027", Some("2027-01-06T14:38:19.000Z")),
            ("20261226T122503Z", Some("2026-12-26T12:25:03.000Z")),
            ("Sat Dec 26 12:25:03 CET 2026", None),
            ("Sat Dec 26 12:25:03 UTC 202", None),
            ("2026-12-26 14:25:03 +0200 UTC", None),
            ("2026-12-26 1", None),
            ("2026-12-26-1", None),
            ("2026-12-26T14:25:61", None),
            ("26-12-26T14:25", None),
            ("2026-12-26 14:2", None),
            ("2026-12-26 14:25:3", None),
            ("2026-12-2", None),
            ("2026-12-26-14", None),
            ("2026-12-26T14:25:03.120+24:00", None),
            ("2026-12-26T14:25:03.120+02:60", None),
            ("2026-12-26T14:25:03.120Z+02:00", None),
            ("2026-12-26T14:25:03.120 CET", None),
            ("1970-01-01T00:00:00+01:00", None),
        ];
        check_all_rows(rows, |(text, expected)| {
            assert_eq!(Timestamp::parse(text).map(Timestamp::to_rfc3339).as_deref(), expected, "{text}");
        });
    }

    #[test]
    fn durations_are_formatted_with_two_units() {
        let formatted = [5, 37_000, 125_000, 7_500_000, 169_200_000].map(format_duration_ms);
        assert_eq!(formatted, ["5 ms", "37 s", "2 min 5 s", "2 h 5 min", "1 d 23 h"]);
    }

    proptest! {
        #[test]
        fn arbitrary_line_does_not_panic(line in "[0-9 :.TZ+-]{0,30}\\PC{0,6}") {
            let _ = Timestamp::parse_log_prefix(&line);
            let _ = Timestamp::parse(&line);
        }
    }
}
