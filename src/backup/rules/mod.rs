pub mod assignment;
pub mod recovery_target;
#[cfg(test)]
pub mod tests;
