//! Reads OOM kill and swap counters from `/proc`.

/// Returns the number of processes that the OOM killer has killed since boot, across all containers.
pub fn oom_kill_count() -> Option<u64> {
    read_proc_counter("/proc/vmstat", "oom_kill ")
}

/// Returns how many bytes of the process's memory are swapped out.
pub fn swapped_bytes(pid: i32) -> Option<u64> {
    read_proc_counter(&format!("/proc/{pid}/status"), "VmSwap:")?.checked_mul(1024)
}

fn read_proc_counter(path: &str, name: &str) -> Option<u64> {
    let text = std::fs::read_to_string(path).ok()?;
    text.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next()?.parse().ok())
}
