//! Parsers and rules for backups and the binlog archive. The types that members report, and the preconditions of a
//! restore, are in [`protocol::backup`].
//!
//! | Module | Contents |
//! |---|---|
//! | [`binlog`], [`mariabackup_log`] | Parsers for binlog events and for the output of `mariadb-backup` |
//! | [`binlog_chain`] | Gapless sequences of archived binlog segments |
//! | [`coverage`] | The reach of each backup, and the recovery window that results |
//! | [`retention`] | Which backups have expired |

pub mod binlog;
pub mod binlog_chain;
pub mod coverage;
pub mod mariabackup_log;
pub mod retention;
