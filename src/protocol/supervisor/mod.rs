pub mod running;
pub mod status;
pub mod stopped;
pub mod transitions;
