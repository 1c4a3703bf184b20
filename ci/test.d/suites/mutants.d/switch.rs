/// Returns the active mutant's number, or 0 for none. With no active mutant, prints each calling function once, so that
/// the runner learns which functions the current test reaches.
fn mutant(function: &'static str) -> u32 {
    use std::collections::BTreeSet;
    use std::sync::{LazyLock, Mutex};
    static ACTIVE: LazyLock<u32> = LazyLock::new(|| std::env::var("MUTANT").map_or(0, |n| n.parse().unwrap()));
    static REACHED: Mutex<BTreeSet<usize>> = Mutex::new(BTreeSet::new());
    if *ACTIVE == 0 && REACHED.lock().unwrap().insert(function.as_ptr() as usize) {
        println!("\nreached {function}");
    }
    *ACTIVE
}
