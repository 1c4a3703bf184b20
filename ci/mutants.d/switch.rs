/// Which change is tried. Where none is, each function that asks is told once: it is reached by the test that runs.
fn mutant(function: &'static str) -> u32 {
    use std::collections::BTreeSet;
    use std::sync::{LazyLock, Mutex};
    static TRIED: LazyLock<u32> = LazyLock::new(|| std::env::var("MUTANT").map_or(0, |n| n.parse().unwrap()));
    static REACHED: Mutex<BTreeSet<usize>> = Mutex::new(BTreeSet::new());
    if *TRIED == 0 && REACHED.lock().unwrap().insert(function.as_ptr() as usize) {
        println!("\nreached {function}");
    }
    *TRIED
}
