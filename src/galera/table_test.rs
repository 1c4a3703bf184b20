//! Helper for table-driven tests that reports every failing row instead of only the first.

use std::panic::{AssertUnwindSafe, catch_unwind};

/// Runs `check` on each row, and panics at the end if any row panicked. Each failure is printed as it occurs.
#[track_caller]
pub fn check_all_rows<R>(rows: impl IntoIterator<Item = R>, check: impl Fn(R)) {
    let fails = |row| catch_unwind(AssertUnwindSafe(|| check(row))).is_err();
    let failed = rows.into_iter().filter_map(|row| fails(row).then_some(())).count();
    assert_eq!(failed, 0, "some rows failed; see the panics above");
}
