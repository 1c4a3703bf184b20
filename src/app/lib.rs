pub mod agent;
pub mod arbitrator;
pub mod bin;
pub mod ctl;
pub mod post_deploy;
pub mod proxy;
pub mod smoke;
