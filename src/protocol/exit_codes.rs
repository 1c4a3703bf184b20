//! Process exit codes shared by the executables.

/// The exit status of an executable. `src/guide/reference/exit-codes.md` documents the numeric codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProgramExit {
    /// The command succeeded, or there was nothing to do.
    Done,
    Failed,
    /// The arguments or the configuration are invalid. Nothing was changed.
    Usage,
    /// The command was refused because it is unsafe or cannot be proven safe.
    Refused,
    /// The exit status of `mariadbd`, passed through.
    ChildStatus(u8),
}

impl ProgramExit {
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
