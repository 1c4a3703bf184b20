//! Chooses the size of chunks, and the pauses that keep a check within its rate limit.

use std::num::NonZeroU64;
use std::time::Duration;

/// Number of rows in a table's first chunk. It is small, because the size of the rows is not known yet.
pub(super) const FIRST_CHUNK_ROWS: u64 = 200;
const MAX_CHUNK_ROWS: u64 = 200_000;
const TARGET_CHUNK_TIME: Duration = Duration::from_millis(100);
/// Well below the timeout of a chunk's query.
const MAX_CHUNK_TIME: Duration = Duration::from_secs(1);

/// Returns the size of the next chunk. The last one had `rows` rows and took `elapsed`, of which the slowest member's
/// query took `query_time`. The rest is the same for every size, so more of it makes the chunks larger.
pub(super) fn next_chunk_rows(
    rows: u64,
    elapsed: Duration,
    query_time: Duration,
    rows_per_second: Option<NonZeroU64>,
) -> u64 {
    let target = elapsed.saturating_sub(query_time).clamp(TARGET_CHUNK_TIME, MAX_CHUNK_TIME);
    let in_target_time = (rows as f64 * target.div_duration_f64(query_time)) as u64;
    // On a busy server, even the smallest query can miss the target.
    let floor = if query_time < MAX_CHUNK_TIME { rows.saturating_mul(2).min(1000) } else { 1 };
    limit_chunk_rows(in_target_time.min(rows.saturating_mul(8)).max(floor), rows_per_second)
}

/// Limits a chunk to a fifth of a second's rows, which spreads the load evenly.
pub(super) fn limit_chunk_rows(rows: u64, rows_per_second: Option<NonZeroU64>) -> u64 {
    rows.min(rows_per_second.map_or(MAX_CHUNK_ROWS, |rate| rate.get() / 5)).clamp(1, MAX_CHUNK_ROWS)
}

/// Returns the pause after `rows` rows that were read in `elapsed`.
pub(super) fn pause_after(rows: u64, elapsed: Duration, rows_per_second: Option<NonZeroU64>) -> Duration {
    let allowed_ms = rows_per_second.map_or(0, |rate| rows.saturating_mul(1000) / rate);
    Duration::from_millis(allowed_ms).saturating_sub(elapsed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunks_approach_the_target_time_within_their_limits() {
        let cases = [
            (10_000, 200, 0, 0, 5000),
            (200, 0, 0, 0, 1600),
            (150_000, 10, 0, 0, 200_000),
            (1000, 300, 0, 0, 1000),
            (200, 4000, 0, 0, 5),
            (200, 10, 4000, 0, 1600),
            (10_000, 250, 4000, 0, 40_000),
            (10_000, 10, 0, 50_000, 10_000),
            (200, 10, 0, 1, 1),
        ];
        for (rows, query_ms, overhead_ms, rate, expected) in cases {
            let [elapsed, query_time] = [query_ms + overhead_ms, query_ms].map(Duration::from_millis);
            assert_eq!(
                next_chunk_rows(rows, elapsed, query_time, NonZeroU64::new(rate)),
                expected,
                "{rows} {elapsed:?}"
            );
        }
    }

    #[test]
    fn pause_fills_the_time_that_the_rate_allows() {
        for (rate, ms, expected) in [(1000, 100, 400), (1000, 900, 0), (0, 1, 0)] {
            assert_eq!(pause_after(500, Duration::from_millis(ms), NonZeroU64::new(rate)).as_millis(), expected);
        }
    }
}
