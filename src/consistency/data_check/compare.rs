//! Compares one table across the members.

use std::collections::BTreeMap;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, bail, ensure};
use host::random::random_uuid;

use super::TableName;
use super::api::{Checksum, ChunkQuery, Key, KeyRange, MAX_LISTED_ROWS, Read, ReadResponse, TableDescription};
use super::confirmation::{ConfirmationVerdict, STABLE_ROUNDS, Suspect, all_equal, group_members, relative_to_first};
use super::pacing::{FIRST_CHUNK_ROWS, limit_chunk_rows, next_chunk_rows};
use super::report::{IdenticalPrefix, TableOutcome};
use super::session::{CheckSession, Participants, sleep_with_jitter};

/// Number of differing rows at which the comparison of a table stops.
const MAX_DIFFERING_ROWS: usize = 1000;
const KEYS_PER_REQUEST: usize = 250;
/// Scan duration above which a table gets fewer confirmation rounds, because each round is a full scan.
const LONG_SCAN: Duration = Duration::from_secs(30);
const LONG_SCAN_STABLE_ROUNDS: u32 = 5;
const SCAN_STEP_ROWS: u64 = 100_000;

/// Items that the members disagree on, each with one value for each member.
type Mismatches<K, V> = BTreeMap<K, Vec<V>>;

/// Compares a table's layout and rows across the members. An error means that the comparison is incomplete.
pub(super) fn compare_table(session: &mut CheckSession, table: &TableName) -> Result<TableOutcome> {
    let describe = || -> Result<Vec<_>> {
        let responses = session.participants.read_all(&Read::DescribeTable { table: table.clone() })?;
        Ok(responses.into_iter().map(|response| response.description).collect())
    };
    let mut descriptions = Suspect::new(describe()?);
    while !all_equal(&descriptions.values) {
        sleep_with_jitter()?;
        match descriptions.on_round(describe()?, STABLE_ROUNDS) {
            ConfirmationVerdict::Different => {
                let groups = group_members(&session.participants.names(), &[&descriptions.values]);
                return Ok(TableOutcome::DefinitionDiffers { groups });
            }
            ConfirmationVerdict::Unsettled => bail!("the table's definition keeps changing"),
            ConfirmationVerdict::Equal | ConfirmationVerdict::Pending => {}
        }
    }
    let Some(description) = descriptions.values.pop().flatten() else { return Ok(TableOutcome::Dropped) };
    let target = Target { table, description };
    if target.description.key_columns.is_empty() {
        target.compare_by_scan(session)
    } else {
        target.compare_by_key(session)
    }
}

/// Returns the items whose value is not the same on all members. A missing item has the default value.
fn find_mismatches<K: Ord, V: Clone + Default + PartialEq>(members: Vec<Vec<(K, V)>>) -> Mismatches<K, V> {
    let (mut items, member_count) = (Mismatches::new(), members.len());
    for (at, entries) in members.into_iter().enumerate() {
        for (key, value) in entries {
            if let Some(slot) = items.entry(key).or_insert_with(|| vec![V::default(); member_count]).get_mut(at) {
                *slot = value;
            }
        }
    }
    items.retain(|_, values| !all_equal(values));
    items
}

fn mismatching_buckets(responses: Vec<ReadResponse>) -> Mismatches<u64, Checksum> {
    find_mismatches(responses.into_iter().map(|response| response.buckets).collect())
}

fn mismatching_rows(responses: Vec<ReadResponse>) -> Mismatches<Key, Option<u64>> {
    let hashes =
        |response: ReadResponse| response.row_hashes.into_iter().map(|(key, hash)| (key, Some(hash))).collect();
    find_mismatches(responses.into_iter().map(hashes).collect())
}

/// The confirmed differences in a table.
#[derive(Default)]
struct Findings<K, V> {
    confirmed: Mismatches<K, V>,
    /// Whether some rows could neither be confirmed nor cleared.
    is_unsettled: bool,
}

impl<K: Ord + Clone, V: PartialEq + Clone> Findings<K, V> {
    /// Repeats `reread`, which returns the current mismatches, until `judge` has a verdict for each suspect.
    fn confirm(
        &mut self,
        mismatches: Mismatches<K, V>,
        mut reread: impl FnMut(Vec<K>) -> Result<Mismatches<K, V>>,
        judge: impl Fn(&mut Suspect<V>, Vec<V>) -> ConfirmationVerdict,
    ) -> Result<()> {
        let mut suspects: BTreeMap<K, _> = mismatches.into_iter().map(|(key, v)| (key, Suspect::new(v))).collect();
        while !suspects.is_empty() {
            let mut current = reread(suspects.keys().cloned().collect())?;
            suspects.retain(|key, suspect| {
                let verdict = current.remove(key).map_or(ConfirmationVerdict::Equal, |values| judge(suspect, values));
                if verdict == ConfirmationVerdict::Different {
                    self.confirmed.insert(key.clone(), suspect.values.clone());
                }
                self.is_unsettled |= verdict == ConfirmationVerdict::Unsettled;
                verdict == ConfirmationVerdict::Pending
            });
            if !suspects.is_empty() {
                sleep_with_jitter()?;
            }
        }
        Ok(())
    }

    /// Returns the groups of members with the same rows, or `None` if all have the same.
    fn groups(&self, participants: &Participants) -> Result<Option<Vec<Vec<String>>>> {
        if self.confirmed.is_empty() {
            ensure!(!self.is_unsettled, "some rows changed too often to be compared");
            return Ok(None);
        }
        Ok(Some(group_members(&participants.names(), &self.confirmed.values().collect::<Vec<_>>())))
    }
}

/// A table that has the same layout on all members.
struct Target<'a> {
    table: &'a TableName,
    description: TableDescription,
}

impl Target<'_> {
    fn chunk_read(&self, query: ChunkQuery) -> Read {
        Read::Chunk { table: self.table.clone(), layout_digest: self.description.layout_digest.clone(), query }
    }

    /// Returns the chunk that follows `after`. The member at position `guide` is asked first. The chunk is open-ended
    /// only if no member has more than `rows` rows left.
    fn next_range(&self, participants: &Participants, guide: usize, after: Option<Key>, rows: u64) -> Result<KeyRange> {
        let read = self.chunk_read(ChunkQuery::Boundary { after: after.clone(), rows });
        let mut up_to = None;
        if let Some(member) = participants.members.get(guide) {
            up_to = participants.read_one(member, &read)?.boundary;
        }
        if up_to.is_none() {
            up_to = participants.read_all(&read)?.into_iter().find_map(|response| response.boundary);
        }
        ensure!(up_to.is_none() || up_to != after, "the table's index is out of order; run CHECK TABLE");
        Ok(KeyRange { after, up_to })
    }

    fn compare_by_key(&self, session: &mut CheckSession) -> Result<TableOutcome> {
        let mut findings = Findings::default();
        let (mut guide, mut has_failed) = (0, false);
        let mut chunk_rows = limit_chunk_rows(FIRST_CHUNK_ROWS, session.rows_per_second);
        let layout_digest = &self.description.layout_digest;
        let prefix = session.progress.checkpoint.identical_prefix.clone();
        let prefix = prefix.filter(|prefix| prefix.layout_digest == *layout_digest);
        let rows_before = session.progress.checked_rows;
        session.progress.checked_rows += prefix.as_ref().map_or(0, |prefix| prefix.rows);
        let mut range =
            self.next_range(&session.participants, guide, prefix.map(|prefix| prefix.last_key), chunk_rows)?;
        loop {
            let (participants, started_at) = (&session.participants, Instant::now());
            let read = self.chunk_read(ChunkQuery::Checksum { range: range.clone() });
            // The next boundary is looked up while the members compute the checksum.
            let (results, next) = thread::scope(|scope| {
                let find_next = |key| scope.spawn(move || self.next_range(participants, guide, Some(key), chunk_rows));
                let next = range.up_to.clone().map(find_next);
                let results = participants.on_each(|_, member| participants.read_one(member, &read));
                (results, next.map(|thread| thread.join().map_err(|_| anyhow!("a request thread crashed"))?))
            });
            // A chunk can time out on a member that has far more rows in it, or when the rows become much larger.
            if let Some(failed) = results.iter().position(Result::is_err).filter(|_| !has_failed) {
                (guide, has_failed, chunk_rows) = (failed, true, chunk_rows.min(FIRST_CHUNK_ROWS));
                range = self.next_range(participants, guide, range.after, chunk_rows)?;
                continue;
            }
            has_failed = false;
            let responses: Vec<ReadResponse> = results.into_iter().collect::<Result<_>>()?;
            let rows = responses.iter().flat_map(|r| &r.buckets).map(|(_, checksum)| checksum.rows).max().unwrap_or(0);
            let query_time = responses.iter().map(|response| response.query_time).max().unwrap_or_default();
            chunk_rows = next_chunk_rows(rows.max(1), started_at.elapsed(), query_time, session.rows_per_second);
            if !mismatching_buckets(responses.clone()).is_empty() {
                self.find_differing_rows(participants, &range, &mut findings)?;
            }
            session.progress.checked_rows += rows;
            // Findings are stored only at the end of the table, so a resumed check must meet them again.
            if let Some(last_key) = range.up_to.filter(|_| findings.confirmed.is_empty() && !findings.is_unsettled) {
                let (layout_digest, rows) = (layout_digest.clone(), session.progress.checked_rows - rows_before);
                session.progress.checkpoint.identical_prefix = Some(IdenticalPrefix { layout_digest, last_key, rows });
            }
            session.throttle(rows, &responses);
            match next {
                Some(next) if findings.confirmed.len() < MAX_DIFFERING_ROWS => range = next?,
                _ => break,
            }
        }
        let Some(groups) = findings.groups(&session.participants)? else { return Ok(TableOutcome::Identical) };
        let is_partial = findings.is_unsettled || findings.confirmed.len() >= MAX_DIFFERING_ROWS;
        let keys = findings.confirmed.into_keys().collect();
        Ok(TableOutcome::from_differing_keys(groups, &self.description.key_columns, keys, is_partial))
    }

    /// Narrows a mismatching chunk down to buckets and then to rows, and confirms those.
    fn find_differing_rows(
        &self,
        participants: &Participants,
        range: &KeyRange,
        findings: &mut Findings<Key, Option<u64>>,
    ) -> Result<()> {
        let read_all = |query| participants.read_all(&self.chunk_read(query));
        let buckets = mismatching_buckets(read_all(ChunkQuery::Buckets { range: range.clone() })?);
        let largest = buckets.values().flatten().map(|checksum| checksum.rows as usize).max().unwrap_or(0).max(1);
        let buckets: Vec<u64> = buckets.into_keys().collect();
        for batch in buckets.chunks((MAX_LISTED_ROWS / 2 / largest).max(1)) {
            let responses = read_all(ChunkQuery::RowsInBuckets { range: range.clone(), buckets: batch.to_vec() })?;
            findings.is_unsettled |= responses.iter().any(|response| response.row_hashes.len() >= MAX_LISTED_ROWS);
            let rows: Vec<_> = mismatching_rows(responses).into_iter().collect();
            for suspects in rows.chunks(KEYS_PER_REQUEST) {
                let reread = |keys| read_all(ChunkQuery::RowsByKey { keys }).map(mismatching_rows);
                findings.confirm(suspects.iter().cloned().collect(), reread, Suspect::on_row_round)?;
                if findings.confirmed.len() >= MAX_DIFFERING_ROWS {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    fn compare_by_scan(&self, session: &mut CheckSession) -> Result<TableOutcome> {
        let started_at = Instant::now();
        let mismatches = self.scan(session, true)?;
        let rounds = if started_at.elapsed() > LONG_SCAN { LONG_SCAN_STABLE_ROUNDS } else { STABLE_ROUNDS };
        let mut findings = Findings::default();
        findings.confirm(
            mismatches,
            |_| self.scan(session, false),
            |suspect, values| suspect.on_round(values, rounds),
        )?;
        Ok(match findings.groups(&session.participants)? {
            Some(groups) => TableOutcome::from_differing_buckets(groups),
            None => TableOutcome::Identical,
        })
    }

    /// Scans the whole table on all members, and returns the mismatching buckets.
    fn scan(&self, session: &mut CheckSession, counts_as_progress: bool) -> Result<Mismatches<u64, Checksum>> {
        let (scan_id, step) = (random_uuid()?, limit_chunk_rows(SCAN_STEP_ROWS, session.rows_per_second));
        let mut responses = vec![ReadResponse::default(); session.participants.members.len()];
        let (mut scanned_rows, mut is_first) = (0, true);
        while !responses.iter().all(|response| response.is_scan_finished) {
            let (table, layout_digest) = (self.table.clone(), self.description.layout_digest.clone());
            let read = Read::Scan { table, layout_digest, scan_id, is_first, up_to_rows: scanned_rows + step };
            let participants = &session.participants;
            let results = participants.on_each(|at, member| match responses.get(at) {
                Some(last) if last.is_scan_finished => Ok(ReadResponse { is_lagging: false, ..last.clone() }),
                _ => participants.read_one(member, &read),
            });
            responses = results.into_iter().collect::<Result<_>>()?;
            let rows = responses.iter().map(|r| r.scanned_rows.saturating_sub(scanned_rows)).max().unwrap_or(0);
            (scanned_rows, is_first) = (scanned_rows + rows, false);
            session.progress.checked_rows += if counts_as_progress { rows } else { 0 };
            session.throttle(rows, &responses);
        }
        let mismatches = mismatching_buckets(responses).into_iter();
        Ok(mismatches.map(|(bucket, checksums)| (bucket, relative_to_first(&checksums))).collect())
    }
}
