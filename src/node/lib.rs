pub mod bosh_hooks;
pub mod coordinator;
pub mod operation_error;
pub mod supervisor;
