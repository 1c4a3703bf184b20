//! Renders a timeline as an SVG chart with one lane per member, bands for states and markers for events.

use std::fmt::Write as _;

use diagnostics::journal_event::EventKind;
use galera::timestamp::{Timestamp, format_duration_ms};

use super::page::escape_html;
use super::states::{ServerState, StateInterval};
use super::{Lane, Timeline, TimelineEvent, date_of};

// All dimensions are in SVG units.
const WIDTH: f64 = 1160.0;
const MARGIN_LEFT: f64 = 170.0;
const MARGIN_RIGHT: f64 = 30.0;
const LANE_HEIGHT: f64 = 54.0;
const MARGIN_TOP: f64 = 34.0;
/// Distance from the top of a lane to its bands.
const BAND_OFFSET: f64 = 23.0;
const INTERVAL_HEIGHT: f64 = 20.0;
/// Minimum horizontal distance at which event markers do not overlap.
const MIN_MARKER_SPACING: f64 = 13.0;
/// Maximum number of markers drawn at one spot. Larger groups are collapsed to one marker per event kind.
const MAX_STACKED_MARKERS: usize = 5;

/// Fill of the "no quorum" band, which keeps it distinguishable in black-and-white print.
const HATCH_PATTERN: &str = r##"<defs><pattern id="hatch" width="6" height="6" patternUnits="userSpaceOnUse" patternTransform="rotate(45)">
<rect width="6" height="6" fill="#f6c667"/><path d="M0 0V6" stroke="#b86e00" stroke-width="2"/></pattern></defs>
"##;

/// Maps timestamps to x coordinates. Long idle periods are compressed to leave room for the incident itself.
struct TimeScale {
    /// Pairs of timestamp and x coordinate, strictly increasing.
    anchors: Vec<(Timestamp, f64)>,
    /// Compressed idle periods, as (x coordinate, real duration in milliseconds).
    compressed_gaps: Vec<(f64, u64)>,
}

impl TimeScale {
    fn from_timeline(timeline: &Timeline) -> TimeScale {
        let mut timestamps: Vec<Timestamp> = timeline.events.iter().map(|e| e.at).collect();
        timestamps.extend(timeline.lanes.iter().flat_map(|lane| &lane.intervals).flat_map(|i| [i.from, i.to]));
        timestamps.sort();
        timestamps.dedup();
        let gaps: Vec<u64> = timestamps.array_windows().map(|[earlier, later]| later.millis_since(*earlier)).collect();
        let busy: u64 = gaps.iter().map(|g| (*g).min(20_000)).sum();
        let longest = (busy / 4).max(20_000);
        // Give very short gaps a minimum width, so that bursts of events stay readable.
        let shown = |gap: u64| if gap > 2 * longest { longest } else { gap.max(400) };
        let total: u64 = gaps.iter().map(|g| shown(*g)).sum::<u64>().max(1);
        let room = WIDTH - MARGIN_LEFT - MARGIN_RIGHT - 14.0;
        let (mut anchors, mut compressed_gaps, mut x) = (Vec::new(), Vec::new(), MARGIN_LEFT + 7.0);
        for (at, timestamp) in timestamps.iter().enumerate() {
            anchors.push((*timestamp, x));
            let Some(gap) = gaps.get(at) else { break };
            let width = room * shown(*gap) as f64 / total as f64;
            if *gap > 2 * longest {
                compressed_gaps.push((x + width / 2.0, *gap));
            }
            x += width;
        }
        TimeScale { anchors, compressed_gaps }
    }

    fn x_position(&self, timestamp: Timestamp) -> f64 {
        let after = self.anchors.partition_point(|(at, _)| *at <= timestamp);
        let before = after.checked_sub(1).and_then(|b| self.anchors.get(b));
        match (before, self.anchors.get(after)) {
            (Some((a, x)), Some((b, y))) => {
                x + (y - x) * timestamp.millis_since(*a) as f64 / (b.millis_since(*a).max(1)) as f64
            }
            (Some((_, x)), None) | (None, Some((_, x))) => *x,
            (None, None) => 0.0,
        }
    }
}

impl Timeline {
    /// Renders the SVG chart. Markers are plain links to the rows of the event table, so no script is needed.
    pub(super) fn render_chart(&self) -> String {
        let scale = TimeScale::from_timeline(self);
        let lane_top = |row: usize| MARGIN_TOP + LANE_HEIGHT * row as f64;
        let bottom = lane_top(self.lanes.len());
        let mut svg = format!(
            "<svg viewBox=\"0 0 {} {}\" role=\"img\" aria-label=\"Member states over time\">\n",
            WIDTH,
            bottom + 12.0
        );
        svg.push_str(HATCH_PATTERN);
        draw_axis(&mut svg, &scale, bottom);
        for (row, lane) in self.lanes.iter().enumerate() {
            draw_lane(&mut svg, &scale, lane_top(row), lane);
            self.draw_markers(&mut svg, &scale, &lane.member, lane_top(row) + 13.0);
        }
        for (x, gap) in &scale.compressed_gaps {
            let _ = writeln!(
                svg,
                "<g class=\"gap\"><rect x=\"{:.1}\" y=\"{MARGIN_TOP}\" width=\"9\" height=\"{:.1}\"/><path d=\"M{:.1} {MARGIN_TOP}V{bottom}M{:.1} {MARGIN_TOP}V{bottom}\"/><text x=\"{x:.1}\" y=\"{:.1}\">{}</text></g>",
                x - 4.5,
                bottom - MARGIN_TOP,
                x - 4.5,
                x + 4.5,
                bottom + 10.0,
                format_duration_ms(*gap)
            );
        }
        svg.push_str("</svg>\n");
        svg
    }

    fn draw_markers(&self, svg: &mut String, scale: &TimeScale, member: &str, y: f64) {
        let shown =
            |e: &TimelineEvent| e.member == member && !matches!(e.kind, EventKind::Note | EventKind::View { .. });
        let markers: Vec<(f64, usize, &TimelineEvent)> = self
            .events
            .iter()
            .enumerate()
            .filter(|(_, e)| shown(e))
            .map(|(at, e)| (scale.x_position(e.at), at, e))
            .collect();
        let (mut from, mut free) = (0, f64::MIN);
        while let Some((x, _, _)) = markers.get(from) {
            let near =
                markers.iter().skip(from).take_while(|(other, _, _)| other - x < MIN_MARKER_SPACING).count().max(1);
            let group = markers.get(from..from + near).unwrap_or_default();
            // Keep one marker of each kind in a crowded group, so that a crash is never hidden.
            let mut kinds: Vec<&(f64, usize, &TimelineEvent)> = Vec::new();
            for marker in group {
                if near <= MAX_STACKED_MARKERS || !kinds.iter().any(|(_, _, k)| k.kind == marker.2.kind) {
                    kinds.push(marker);
                }
            }
            for (x, at, event) in kinds {
                let x = x.max(free).min(WIDTH - 10.0);
                free = x + MIN_MARKER_SPACING;
                let times = group.iter().filter(|(_, _, e)| e.kind == event.kind).count();
                let more = if near > MAX_STACKED_MARKERS && times > 1 {
                    format!(", and {} more", times - 1)
                } else {
                    String::new()
                };
                let _ = writeln!(
                    svg,
                    "<a href=\"#e{at}\" class=\"marker {}\"><title>{} {}: {}{more}</title>{}</a>",
                    event.kind.label().replace(' ', "-"),
                    event.at,
                    event.kind.label(),
                    escape_html(&event.text),
                    marker_shape(event.kind, x, y)
                );
            }
            from += near;
        }
    }
}

fn draw_axis(svg: &mut String, scale: &TimeScale, bottom: f64) {
    let mut last = f64::MIN;
    let mut day = String::new();
    for (timestamp, x) in &scale.anchors {
        // A time label is about 54 units wide, and starts at its tick.
        if x - last < 66.0 || *x > WIDTH - 54.0 {
            continue;
        }
        last = *x;
        let _ = write!(svg, "<path class=\"tick\" d=\"M{x:.1} {:.1}V{bottom}\"/>", MARGIN_TOP - 5.0);
        let (date, clock) = (date_of(*timestamp), timestamp.time_of_day());
        let _ = write!(svg, "<text class=\"time\" x=\"{x:.1}\" y=\"{:.1}\">{clock}</text>", MARGIN_TOP - 9.0);
        if day != date {
            day.clone_from(&date);
            let _ = write!(svg, "<text class=\"date\" x=\"{x:.1}\" y=\"{:.1}\">{date}</text>", MARGIN_TOP - 22.0);
        }
    }
    svg.push('\n');
}

fn draw_lane(svg: &mut String, scale: &TimeScale, top: f64, lane: &Lane) {
    let band_y = top + BAND_OFFSET;
    let _ = writeln!(
        svg,
        "<path class=\"lane\" d=\"M0 {top:.1}H{}\"/><text class=\"name\" x=\"6\" y=\"{:.1}\">{}</text>",
        WIDTH,
        band_y + 14.5,
        escape_html(&lane.member.chars().take(22).collect::<String>())
    );
    for &StateInterval { from, to, state } in &lane.intervals {
        let (class, labels) = band_style(state);
        let x = scale.x_position(from);
        let width = (scale.x_position(to) - x).max(1.0);
        let _ = write!(
            svg,
            "<g class=\"band {class}\"><title>{}, {from} to {} ({})</title><rect x=\"{x:.1}\" y=\"{band_y:.1}\" width=\"{width:.1}\" height=\"{INTERVAL_HEIGHT}\"/>",
            labels.first().map_or("", String::as_str),
            to.time_of_day(),
            format_duration_ms(to.millis_since(from))
        );
        // A character is about 6.8 units wide, slightly more in bold.
        if let Some(label) = labels.iter().find(|label| label.chars().count() as f64 * 6.8 + 8.0 < width) {
            let _ = write!(svg, "<text x=\"{:.1}\" y=\"{:.1}\">{label}</text>", x + 5.0, band_y + 14.0);
        }
        svg.push_str("</g>\n");
    }
}

/// Returns the CSS class of a band, and its labels from longest to shortest. The first label that fits is drawn.
fn band_style(state: ServerState) -> (&'static str, Vec<String>) {
    let (class, label, size) = match state {
        ServerState::Down => ("down", "down", 0),
        ServerState::Starting => ("starting", "starting", 0),
        ServerState::Joining => ("starting", "joining", 0),
        ServerState::Stopping => ("starting", "stopping", 0),
        ServerState::Primary(size) => ("primary", "primary", size),
        ServerState::NonPrimary(size) => ("nonprimary", "no quorum", size),
        ServerState::Unknown => ("unknown", "unknown", 0),
    };
    let sized = [format!("{label}, component of {size}"), format!("{label}, {size}")];
    (class, sized.into_iter().filter(|_| size > 0).chain([label.to_owned()]).collect())
}

/// Returns the SVG shape of an event marker centered on (x, y). Kinds differ in shape as well as in color.
pub(super) fn marker_shape(kind: EventKind, x: f64, y: f64) -> String {
    let path = |d: String| format!("<path d=\"{d}\"/>");
    match kind {
        EventKind::Start => path(format!("M{:.1} {:.1}l9 5l-9 5z", x - 4.0, y - 5.0)),
        EventKind::Stop => path(format!("M{:.1} {:.1}h8v8h-8z", x - 4.0, y - 4.0)),
        EventKind::Crash => path(format!("M{:.1} {:.1}l9 9m0 -9l-9 9", x - 4.5, y - 4.5)),
        EventKind::StateTransfer => path(format!("M{:.1} {y:.1}l5 -5v3h4v4h-4v3z", x - 5.0)),
        EventKind::Decision => path(format!("M{x:.1} {:.1}l5 5l-5 5l-5 -5z", y - 5.0)),
        EventKind::Diagnosis => format!("<circle cx=\"{x:.1}\" cy=\"{y:.1}\" r=\"4.5\"/>"),
        EventKind::Problem => path(format!("M{x:.1} {:.1}l5.5 9.5h-11z", y - 5.5)),
        EventKind::View { .. } | EventKind::Note => {
            format!("<circle cx=\"{x:.1}\" cy=\"{y:.1}\" r=\"2.5\"/>")
        }
    }
}
