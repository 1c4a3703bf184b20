//! What the kernel tells of memory that ran short.

/// How many processes it has killed for memory since the boot, in all containers.
pub fn oom_kill_count() -> Option<u64> {
    read_proc_counter("/proc/vmstat", "oom_kill ")
}

/// How many bytes of this process are in swap.
pub fn swapped_bytes(pid: i32) -> Option<u64> {
    read_proc_counter(&format!("/proc/{pid}/status"), "VmSwap:")?.checked_mul(1024)
}

fn read_proc_counter(path: &str, name: &str) -> Option<u64> {
    let text = std::fs::read_to_string(path).ok()?;
    text.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next()?.parse().ok())
}
