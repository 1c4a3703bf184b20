//! The incident report that the coordinator saves before it bootstraps.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::Result;
use galera::timestamp::Timestamp;
use supervisor::coordinator::{IncidentRecorder, IncidentReportRequest};

use crate::member::{DEFAULT_REPORT_WINDOW, ReportWindowAndLimit, SecretMasker};
use crate::{IncidentReporter, UNPACKED_FILES, incident_dir};

/// Time allowed for each member to send its part of the report. Short, because the bootstrap waits for the collection.
const MEMBER_REPORT_TIMEOUT: Duration = Duration::from_millis(2000);
const MAX_MEMBER_REPORT_BYTES: u64 = 8 * 1024 * 1024;

/// Saves a full incident report from all reachable members.
pub struct FullReportRecorder;

impl IncidentRecorder for FullReportRecorder {
    fn has_report_newer_than(&self, incidents_dir: &Path, age: Duration) -> bool {
        incident_dir::has_report_newer_than(incidents_dir, age)
    }

    fn save_report(&self, request: IncidentReportRequest, on_collected: &dyn Fn(&Path)) -> Result<PathBuf> {
        let to = Timestamp::from(SystemTime::now());
        let report = IncidentReporter {
            cluster: &request.cluster,
            scope: ReportWindowAndLimit {
                from: to.saturating_sub(DEFAULT_REPORT_WINDOW),
                to,
                max_bytes: MAX_MEMBER_REPORT_BYTES,
                with_statement_logs: false,
            },
            member_timeout: MEMBER_REPORT_TIMEOUT,
            requested_by: request.requested_by,
            local_member: None,
            masker: SecretMasker::from_secrets(request.client.passwords()),
            client: &request.client,
        };
        let dir = incident_dir::create_report_dir(&request.incidents_dir)?;
        let member_reports = report.collect_into(&dir, request.peers)?;
        on_collected(&dir);
        report.write_analysis(&member_reports)?;
        incident_dir::pack_bundle_and_delete_originals(&dir, &UNPACKED_FILES)?;
        incident_dir::restrict_access_and_prune_old_reports(&dir)?;
        Ok(dir)
    }
}
