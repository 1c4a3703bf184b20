//! The handlers of the agent's routes.

pub mod metrics;
