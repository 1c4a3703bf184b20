//! Output for the operator.

use std::time::Duration;

/// Prints a line for the operator to stdout, sanitized for the terminal. Unlike `println!`, it ignores write errors, so
/// a closed pipe (`| head`) cannot panic or interrupt a running operation.
#[macro_export]
macro_rules! print_line {
    ($($arg:tt)*) => {{
        use std::io::Write as _;
        let _ = writeln!(std::io::stdout(), "{}", ::terminal::sanitize_for_terminal(&format!($($arg)*)));
    }};
}

/// Time between progress lines if stderr is not a terminal, as in an errand or a log.
pub const LINE_INTERVAL: Duration = Duration::from_secs(30);
