//! JUDGEMENT: what we conclude from observations, and what we therefore do. Pure: no clock, no
//! network, no file, no process.
//!
//! | question | answered in |
//! |---|---|
//! | where does a member stand? | [`standing`] |
//! | is there a primary component, or are there two? | [`primary`] |
//! | how did a primary component come about: did somebody begin it by hand? | [`origin`] |
//! | may this member join, or would that discard its data? | [`join`] |
//! | from whom may it take its state? | [`donors`] |
//! | may the saved view be restored? | [`restore`] |
//! | may a member be bootstrapped, and what is the proof? | [`bootstrap`] |
//! | what may a person decide where there is none? | [`last_resort`] |
//! | so how does this member start now? | [`start`] |
//! | may this member leave? | [`leave`] |
//! | has it come up, so that a deployment may go on? | [`started`] |
//! | what does a member do then, in which order, and what does it remember? | [`machine`] |
//! | when is what done about a running `mariadbd`, and when is it given up? | [`life`] |
//! | when is what done while it is down, and what is tried again? | [`waiting`] |
//! | what is a supervisor at? | [`doing`] |
//! | what must not happen automatically while an operator works on the cluster? | [`maintenance`] |
//! | what happens once that is over? | [`resuming`] |
//! | is it fit for clients? | [`health`] |
//! | when do clients leave it for writes that hang, and when do they come back? | [`hold_down`] |
//! | may a session be ended for whose lock all members wait? | [`forgotten_lock`] |
//! | may its clients be moved, and where to? | [`moves`] |
//! | may planned work on it begin? | [`rolling`] |
//! | have all members the same tables? | [`schema`] |
//! | what stands in the way of MariaDB 11.8? | [`upgrade`] |
//! | may the arbitrator vote? | [`arbitration`] |
//! | what does it all mean, and what is to be done? | [`diagnosis`] |
//! | what has a member in store for the next failure? | [`reserves`] |
//! | what has it met lately, that may come again? | [`past`] |
//! | what would happen if something failed now? | [`forecast`] |
//! | what brings the cluster back? | [`recovery`] |
//! | what does whoever brings it back do, step by step? | [`leading`] |
//! | how do members begin together? | [`together`] |
//! | who takes a backup, which are kept, and what does a restore apply and discard? | [`backup`] |
#![cfg_attr(test, allow(clippy::disallowed_methods, clippy::disallowed_macros))]

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
pub mod backup;
pub mod coordinator;
pub mod exit;
#[cfg(any(test, feature = "testing"))]
pub mod fixtures;
pub mod format;
pub mod maintenance;
pub mod member_table;
pub mod operator_instruction;
pub mod rules;
pub mod shell_commands;
pub mod state;
pub mod supervisor;
pub mod text;
pub mod types;
