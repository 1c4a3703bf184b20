//! A forecast on one screen: failures of one kind with the same outcome share a row.

use crate::cluster::forecast::{Back, Case, Course, Forecast, Kind, Restart, SST_PACE, Transfers};
use crate::text::{beside, wrapped};
use crate::words::{about, alike, names, size};

/// The last row of a screen of 40 is the prompt's.
const ROWS: usize = 39;
/// The width of the first column.
const FAILS: usize = 29;

/// What is said, on a terminal and in a browser.
#[derive(Debug)]
pub struct Told {
    /// Who votes.
    pub votes: String,
    /// The table, its head first.
    pub rows: Vec<[String; 4]>,
    /// What its cells mean, each after its mark.
    pub notes: Vec<(String, String)>,
    /// Of IST, SST and BOSH, each after its name.
    pub transfers: Vec<(&'static str, String)>,
}

impl Told {
    /// Above what would make it better.
    pub const BETTER: &str = "Better, the most effective first";
    /// The last line.
    pub const TIMES: &str = "Times are estimates. Add the boot of a VM, and InnoDB's recovery.";

    /// Of this forecast.
    pub fn of(of: &Forecast) -> Told {
        let out = if of.out.is_empty() { String::new() } else { format!(" Away: {}.", names(&of.out)) };
        let all = of.voters.len() + of.out.len();
        let (rows, notes) = table(of);
        let mut notes: Vec<(String, String)> = (1..).map(|n| format!("[{n}]")).zip(notes).collect();
        if of.cases.iter().any(|case| matches!(case.meanwhile, Course::Waits(_))) {
            notes.push(("STOPS:".into(), "until the repair, or until an operator decides to go on without it.".into()));
        }
        let mut transfers =
            if all > 1 { vec![("IST", ist(&of.transfers)), ("SST", sst(&of.transfers))] } else { vec![] };
        transfers.extend(of.restart.as_ref().filter(|it| it.order.len() > 1).map(|it| ("BOSH", restart(it))));
        Told { votes: format!("Votes: {} of {all}.{out}", of.voters.len()), rows, notes, transfers }
    }
}

/// The page.
pub fn page(cluster: &str, of: &Forecast) -> String {
    let told = Told::of(of);
    let better = of.better.iter().zip(1..).map(|(what, n)| beside(&format!("  {n}. "), &what.to_string()));
    let mut parts = vec![
        vec![wrapped("", &format!("{cluster}: what a failure would do now. {}", told.votes))],
        told.rows.iter().map(|[a, b, c, d]| format!("{a:FAILS$} {b:10}  {c:23} {d}")).collect(),
        told.notes.iter().map(|(mark, note)| beside(&format!("{mark} "), note)).collect(),
        of.better.first().map(|_| Told::BETTER.to_owned()).into_iter().chain(better).collect(),
        told.transfers.iter().map(|(name, text)| beside(&format!("{name:4} "), text)).collect(),
        vec![Told::TIMES.into()],
    ];
    parts.retain(|lines| !lines.is_empty());
    let text = parts.iter().map(|lines| lines.join("\n")).collect::<Vec<_>>().join("\n\n");
    if text.lines().count() <= ROWS {
        return text;
    }
    let shown = text.lines().filter(|line| !line.is_empty()).take(ROWS - 1);
    shown.chain(["Everything: galera-ctl forecast --json"]).collect::<Vec<_>>().join("\n")
}

/// The rows, and the notes to which they point.
fn table(of: &Forecast) -> (Vec<[String; 4]>, Vec<String>) {
    let row = |cells: [&str; 4]| cells.map(String::from);
    let mut rows = vec![row(["what fails", "meanwhile", "after the repair", "commits"])];
    let mut notes: Vec<String> = Vec::new();
    let mut noted = |text: &str, note: String| {
        let at = notes.iter().position(|known| *known == note).unwrap_or(notes.len());
        notes.extend((at == notes.len()).then_some(note));
        format!("{text} [{}]", at + 1)
    };
    for (kind, cases) in of.kinds() {
        let told = |c: &Case| (meanwhile(c), repaired(c), c.obstacle().map(ToString::to_string), c.loss);
        for (those, (meanwhile, repaired, obstacle, loss)) in alike(cases.iter(), told) {
            let repaired = obstacle.map_or(repaired.clone(), |why| noted(&repaired, why));
            let commits = loss.map_or("safe".into(), |loss| noted("AT RISK", loss.to_string()));
            rows.push(row([&fails(kind, &those, cases.len()), meanwhile, &repaired, &commits]));
        }
    }
    (rows, notes)
}

/// These, of so many of their kind: by their names where there is room.
fn fails(kind: Kind, those: &[&Case], of: usize) -> String {
    let (any, some) = match kind {
        Kind::Vm => ("one VM", "VM"),
        Kind::Disk => ("one disk", "disk"),
        Kind::Zone => ("one AZ", "AZ"),
        Kind::ZoneCut => ("the network to one AZ", "the network to AZ"),
        Kind::Pair => ("two VMs at once", "two VMs"),
        Kind::Network => ("the whole network", ""),
        Kind::Power => ("all power", ""),
        Kind::PowerAndDisk => ("all power, and one disk", "all power, and disk"),
    };
    let each: Vec<String> = those.iter().map(|case| case.failure.of.join("+")).collect();
    match format!("{some} {}", each.join(" or ")) {
        _ if those.len() == of => any.into(),
        named if named.chars().count() <= FAILS => named,
        _ => format!("{some}: {} of {of}", those.len()),
    }
}

fn meanwhile(case: &Case) -> &'static str {
    match case.meanwhile {
        Course::GoesOn if case.behind_the_cut => "ONLY THERE",
        Course::GoesOn => "goes on",
        Course::Returns(_) => "returns",
        Course::Waits(_) | Course::BeginsEmpty => "STOPS",
    }
}

fn repaired(case: &Case) -> String {
    match case.repaired {
        Course::Returns(way) => format!("automatic, about {}", about(way.seconds())),
        Course::Waits(_) => "NEEDS AN OPERATOR".into(),
        Course::BeginsEmpty => "STARTS EMPTY".into(),
        Course::GoesOn if case.obstacle().is_some() => "does not join".into(),
        Course::GoesOn if case.back.is_empty() => "no transfer needed".into(),
        Course::GoesOn if case.back.iter().any(|(_, back)| *back == Back::Sst) => "joins by SST".into(),
        Course::GoesOn => "joins by IST".into(),
    }
}

fn restart(of: &Restart) -> String {
    let stops = |who| format!(" The drain of {who} would refuse now: another member is not well.");
    format!(
        "It restarts in this order: {}.{}",
        of.order.join(", "),
        of.refused_by.as_ref().map(stops).unwrap_or_default()
    )
}

fn ist(of: &Transfers) -> String {
    const MONTH: u64 = 30 * 24 * 3600;
    let Some((written, gcache)) = of.written.zip(of.gcache_bytes) else { return "Not measured yet.".into() };
    let window = match of.ist_seconds().filter(|seconds| *seconds < MONTH) {
        Some(seconds) => format!("about {}. After that it needs an SST", about(seconds)),
        None => "a month or more, at this pace".into(),
    };
    let bytes = if written.bytes >> 20 == 0 { "less than 1 MiB".into() } else { size(written.bytes) };
    let (gcache, time) = (size(gcache), about(written.seconds));
    format!("A member may be away for {window}. The gcache has {gcache}. Clients wrote {bytes} in the last {time}.")
}

fn sst(of: &Transfers) -> String {
    let Some((seconds, bytes)) = of.sst_seconds().zip(of.data_bytes) else { return "Not measured yet.".into() };
    if let Some(last) = of.last_sst {
        let (took, had) = (about(last.seconds), size(last.bytes));
        return format!("About {} for {}. The last one took {took} for {had}.", about(seconds), size(bytes));
    }
    format!("About {} for {}, if {} are copied each second.", about(seconds), size(bytes), size(SST_PACE))
}
