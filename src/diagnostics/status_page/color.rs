//! ANSI colors for terminal output.

use crate::diagnosis::HealthClass;

/// Whether output uses ANSI colors. Callers choose `Ansi` on a terminal unless `NO_COLOR` is set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColorMode {
    Ansi,
    Plain,
}

impl ColorMode {
    pub(super) fn style_heading(self, text: &str) -> String {
        self.apply_sgr("1", text)
    }

    /// Colors `text` green, yellow or red according to the health class.
    pub(super) fn style_by_health(self, class: HealthClass, text: &str) -> String {
        match class {
            HealthClass::Healthy => self.apply_sgr("1;32", text),
            HealthClass::Degraded | HealthClass::Unreachable => self.apply_sgr("1;33", text),
            HealthClass::DownRecoverable | HealthClass::DownNeedsOperator => self.apply_sgr("1;31", text),
        }
    }

    fn apply_sgr(self, code: &str, text: &str) -> String {
        match self {
            ColorMode::Plain => text.to_owned(),
            ColorMode::Ansi => format!("\x1b[{code}m{text}\x1b[0m"),
        }
    }
}
