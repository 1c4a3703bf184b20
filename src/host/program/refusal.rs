//! The error of a command that has changed nothing.

/// A request that is not carried out, with the reason. An agent answers it with status 422, and a command exits with 3.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Refusal(pub String);

/// Returns early with a [`Refusal`] that has this formatted reason.
#[macro_export]
macro_rules! refuse {
    ($($arg:tt)*) => {
        return Err($crate::program::refusal::Refusal(format!($($arg)*)).into())
    };
}
