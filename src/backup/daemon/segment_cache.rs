//! The daemon's copy of the list of archived binlog segments. A week of binlogs can have 60,000 segments, which are too
//! many to list in every poll.

use crate::rules::binlog_chain::BinlogSegment;

/// Number of segments that the daemon lists per poll, on average. An object store returns this many keys per request,
/// so segments cost about one request per poll.
const SEGMENTS_PER_POLL: usize = 1000;
/// Maximum number of polls between two listings, which limits how long a deleted segment goes unnoticed.
const MAX_POLLS_PER_LISTING: usize = 30;

/// The segments of the last listing, plus those that this member has archived since.
#[derive(Default)]
pub(super) struct SegmentCache {
    pub segments: Vec<BinlogSegment>,
    polls_until_listing: usize,
}

impl SegmentCache {
    /// Counts one poll, and returns whether the segments must be listed in it.
    pub fn count_poll(&mut self) -> bool {
        self.polls_until_listing = self.polls_until_listing.saturating_sub(1);
        self.polls_until_listing == 0
    }

    /// Replaces the segments with a new listing. Returns whether the last segment of `chain` has disappeared.
    pub fn replace(&mut self, listed: Vec<BinlogSegment>, chain: Option<&str>) -> bool {
        let end_of_chain = |segments: &[BinlogSegment]| {
            segments.iter().filter(|segment| Some(&*segment.chain) == chain).map(|segment| segment.last).max()
        };
        let has_lost_end = end_of_chain(&listed) < end_of_chain(&self.segments);
        self.polls_until_listing = listed.len().div_ceil(SEGMENTS_PER_POLL).min(MAX_POLLS_PER_LISTING);
        self.segments = listed;
        has_lost_end
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::rules::tests::segment;

    fn first_segments(count: u64) -> Vec<BinlogSegment> {
        (0..count).map(|n| segment((n, n + 1))).collect()
    }

    #[test]
    fn long_listings_are_repeated_less_often() {
        check_all_rows([(0, 1), (1000, 1), (8640, 9), (60_000, 30)], |(count, polls)| {
            let mut cache = SegmentCache::default();
            assert!(cache.count_poll(), "the first poll lists");
            cache.replace(first_segments(count), None);
            assert_eq!((1..100).find(|_| cache.count_poll()), Some(polls), "{count} segments");
        });
    }

    #[test]
    fn loss_of_the_last_segment_is_reported() {
        let mut cache = SegmentCache::default();
        let lost = [2, 3, 3, 2, 0].map(|count| cache.replace(first_segments(count), Some("chain")));
        assert_eq!(lost, [false, false, false, true, true]);
    }
}
