//! How a program ends.

/// The ways; `docs/interface.md` documents the codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProgramExit {
    /// Done, or nothing to do.
    Done,
    /// Failed.
    Failed,
    /// Wrong arguments or configuration; nothing was changed.
    Usage,
    /// Refused: not safe, or not known to be safe.
    Refused,
    /// The status of `mariadbd`, passed on.
    ChildStatus(u8),
}

impl ProgramExit {
    /// The code.
    pub fn code(self) -> u8 {
        match self {
            ProgramExit::Done => 0,
            ProgramExit::Failed => 1,
            ProgramExit::Usage => 2,
            ProgramExit::Refused => 3,
            ProgramExit::ChildStatus(code) => code,
        }
    }
}
