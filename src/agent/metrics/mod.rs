//! Prometheus metrics of the agent and the arbitrator.
//!
//! [`catalog`] defines every metric, and [`text_format`] renders samples. The proxy's metrics are an HAProxy template,
//! `jobs/proxy/templates/config/metrics.txt.erb`. A test generates `src/guide/reference/metrics.md` from both.

pub mod catalog;
#[cfg(test)]
mod reference_page;
pub mod text_format;
