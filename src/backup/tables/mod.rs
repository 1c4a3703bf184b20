//! The evidence that the tables of a restored backup are intact.

pub(crate) mod checks;
pub(crate) mod checksums;
