//! What VMs say to each other: the words of the agents' API, who asks, and what answers have in common.

pub mod answers;
pub mod api;
pub mod client;
pub mod connections;
pub mod credentials;
pub mod handover;
mod knocks;
pub mod messages;
pub mod observer;
#[cfg(test)]
mod switching_tests;
pub mod tls;
mod writing;
