//! Table tests that tell all rows that fail, and not only the first.

use std::panic::{AssertUnwindSafe, catch_unwind};

/// Runs this check for each row. What a failing one complains of is told by the time that the next is run.
#[track_caller]
pub fn check_all_rows<R>(rows: impl IntoIterator<Item = R>, check: impl Fn(R)) {
    let fails = |row| catch_unwind(AssertUnwindSafe(|| check(row))).is_err();
    let failed = rows.into_iter().filter_map(|row| fails(row).then_some(())).count();
    assert_eq!(failed, 0, "this many rows fail, each told above");
}
