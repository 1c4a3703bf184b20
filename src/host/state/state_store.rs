//! Persists a member's state outside the data directory: the member state, the fence, the maintenance records and the
//! last operation's outcome.
//!
//! An unreadable member state is never treated as absent: it loads as [`MemberState::unreadable`], which prevents a
//! bootstrap from this member.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use protocol::compatibility::FileFormat;
use protocol::state::MemberState;
use protocol::types::cluster_topology::ClusterTopology;
use protocol::types::fence::{Fence, OperationOutcome};
use protocol::types::maintenance::{LocalMaintenanceRecords, MaintenanceRecords};
use serde::{Deserialize, Serialize};

use super::consistency_file::{CONSISTENCY_RECORD, CONSISTENCY_STATUS};
use super::migrations::MEMBER_STATE_FORMAT;
use super::state_file::StateFile;
use crate::clock::BootInstant;
use crate::files::{read_if_exists, remove_durably, rename_durably, write_atomically};

pub const MEMBER_STATE: StateFile<MemberState> = StateFile::safety_data("member-state.json", MEMBER_STATE_FORMAT);
/// The member state from before its last change.
const PREVIOUS_MEMBER_STATE: StateFile<MemberState> =
    StateFile::hint("member-state.json.previous", MEMBER_STATE_FORMAT);
pub const FENCE: StateFile<FenceFile> = StateFile::safety_data("fence.json", FileFormat::FIRST);
pub const MAINTENANCE: StateFile<MaintenanceRecords> = StateFile::safety_data("maintenance.json", FileFormat::FIRST);
pub const OUTCOME: StateFile<OperationOutcome> = StateFile::hint("outcome.json", FileFormat::FIRST);

/// Reads and writes the JSON files in a member's state directory.
#[derive(Debug, Clone)]
pub struct StateStore {
    dir: PathBuf,
}

/// On-disk form of a fence, with the uptime from which its TTL counts.
#[derive(Debug, Serialize, Deserialize)]
pub struct FenceFile {
    fence: Fence,
    granted_at: BootInstant,
}

impl StateStore {
    pub fn in_dir(dir: impl Into<PathBuf>) -> StateStore {
        StateStore { dir: dir.into() }
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Loads the member state. A missing file gives the default state, and an unreadable one a placeholder.
    pub fn load_member_state(&self) -> MemberState {
        match MEMBER_STATE.load(&self.dir) {
            Ok(member_state) => member_state.unwrap_or_default(),
            Err(e) => MemberState::unreadable(format!("{e:#}")),
        }
    }

    /// Loads the member state from before its last change, if readable. The history that it records is still valid.
    pub fn load_previous_member_state(&self) -> Option<MemberState> {
        PREVIOUS_MEMBER_STATE.load(&self.dir).ok().flatten()
    }

    /// Copies the member state file unchanged into `target_dir`, if it exists.
    pub fn copy_member_state_to(&self, target_dir: &Path) -> Result<()> {
        let path = self.dir.join(MEMBER_STATE.name);
        let text = read_if_exists(&path).with_context(|| format!("could not read {}", path.display()))?;
        text.map_or(Ok(()), |text| write_atomically(&target_dir.join(MEMBER_STATE.name), text.as_bytes(), 0o640))
    }

    /// Saves the member state. Fails if `member_state` came from an unreadable file, because saving it would hide that
    /// information was lost.
    pub fn save_member_state(&self, member_state: &MemberState) -> Result<()> {
        if let Some(read_error) = member_state.read_error() {
            anyhow::bail!("the member state file is corrupt and will not be overwritten: {read_error}");
        }
        match MEMBER_STATE.load(&self.dir) {
            // Keep the previous version, so that the history survives if the main file is corrupted.
            Ok(Some(before)) => PREVIOUS_MEMBER_STATE.save(&self.dir, &before)?,
            Ok(None) => {}
            // Link instead of renaming: if the write below fails, a missing file would load as a new member's state.
            Err(_) => {
                let kept = self.dir.join("member-state.json.corrupt");
                remove_durably(&kept)?;
                std::fs::hard_link(self.dir.join(MEMBER_STATE.name), &kept)
                    .context("could not keep the corrupt member state")?;
            }
        }
        MEMBER_STATE.save(&self.dir, member_state)
    }

    /// Loads the fence with its TTL reduced to the time remaining at `now`. Returns `None` if there is none or it has
    /// expired.
    ///
    /// Expiry uses uptime, because the wall clock can jump at any boot. A fence granted before a reboot gets its full
    /// TTL again, because its owner still relies on it.
    pub fn load_active_fence(&self, now: &BootInstant) -> Result<Option<Fence>> {
        let Some(file) = FENCE.load(&self.dir)? else {
            return Ok(None);
        };
        let remaining_secs = file.fence.ttl_secs.saturating_sub(now.secs_since(&file.granted_at).unwrap_or_default());
        Ok((remaining_secs > 0).then_some(Fence { ttl_secs: remaining_secs, ..file.fence }))
    }

    /// Persists a fence whose TTL starts at `now`.
    pub fn save_fence(&self, fence: &Fence, now: BootInstant) -> Result<()> {
        FENCE.save(&self.dir, &FenceFile { fence: fence.clone(), granted_at: now })
    }

    pub fn remove_fence(&self) -> Result<()> {
        remove_durably(&self.dir.join(FENCE.name))
    }

    /// Loads this member's maintenance records. Records about members that are no longer in `cluster` are dropped, so
    /// that they do not apply to a later member with the same name.
    pub fn load_maintenance(&self, read_at_unix_secs: u64, cluster: &ClusterTopology) -> LocalMaintenanceRecords {
        match MAINTENANCE.load(&self.dir) {
            Ok(records) => {
                let records =
                    records.unwrap_or_default().retain_deployed_members(|name| cluster.member(name).is_some());
                LocalMaintenanceRecords { records, read_error: None, read_at_unix_secs }
            }
            Err(e) => LocalMaintenanceRecords {
                records: MaintenanceRecords::default(),
                read_error: Some(format!("{e:#}")),
                read_at_unix_secs,
            },
        }
    }

    pub fn save_maintenance(&self, records: &MaintenanceRecords) -> Result<()> {
        MAINTENANCE.save(&self.dir, records)
    }

    /// Renames an unreadable maintenance file to `maintenance.json.corrupt`, on an operator's request.
    pub fn quarantine_corrupt_maintenance_file(&self) -> Result<()> {
        MAINTENANCE.ensure_format_known(&self.dir)?;
        rename_durably(&self.dir.join(MAINTENANCE.name), &self.dir.join("maintenance.json.corrupt"))
    }

    /// Loads the outcome of the last fenced operation. Returns `None` if the file is missing or unreadable.
    pub fn load_last_operation_outcome(&self) -> Option<OperationOutcome> {
        OUTCOME.load(&self.dir).ok().flatten()
    }

    pub fn save_last_operation_outcome(&self, outcome: &OperationOutcome) -> Result<()> {
        OUTCOME.save(&self.dir, outcome)
    }

    /// Fails if the member must not start, because another release has left safety data that this one does not
    /// understand. Changes nothing.
    pub fn ensure_formats_known(&self) -> Result<()> {
        let checks = [
            MEMBER_STATE.ensure_format_known(&self.dir),
            FENCE.ensure_format_known(&self.dir),
            MAINTENANCE.ensure_format_known(&self.dir),
            CONSISTENCY_RECORD.ensure_format_known(&self.dir),
            CONSISTENCY_STATUS.ensure_format_known(&self.dir),
        ];
        checks.into_iter().collect::<Result<()>>().map_err(|error| {
            anyhow!(
                "{error:#}. The member's data is unchanged. Deploy the release that wrote the file again: a rollback can \
                 go only one release behind the newest that has run"
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use galera::uuid::Uuid;
    use protocol::fixtures::{self, cluster_of_size, maintenance_on_record};
    use protocol::maintenance::ClusterMaintenance;
    use protocol::types::maintenance::MaintenanceScope;

    use super::*;

    fn temp_store() -> (tempfile::TempDir, StateStore) {
        let temp = tempfile::tempdir().unwrap();
        let store = StateStore::in_dir(temp.path());
        (temp, store)
    }

    #[test]
    fn member_state_persists_and_corrupt_file_is_not_treated_as_new_member() {
        let (temp, store) = temp_store();
        assert_eq!(store.load_member_state(), MemberState::default());
        let mut member_state = MemberState::default();
        member_state.set_durable_position("746e46f3-8f76-11e7-9c1c-a220eabab4ba:9".parse().unwrap());
        store.save_member_state(&member_state).unwrap();
        assert_eq!(store.load_member_state(), member_state);
        let path = temp.path().join(MEMBER_STATE.name);
        let intact = std::fs::read(&path).unwrap();
        for corrupt in [&b""[..], &intact[..intact.len() / 2], b"{\"version\": 2, \"content\": {}}"] {
            std::fs::write(&path, corrupt).unwrap();
            let member_state = store.load_member_state();
            assert!(member_state.read_error().is_some() && member_state.has_been_in_cluster());
            assert!(store.save_member_state(&member_state).is_err(), "a corrupt file must not be overwritten");
        }
        store.save_member_state(&MemberState::default()).unwrap();
        assert_eq!(store.load_member_state(), MemberState::default());
        assert!(temp.path().join("member-state.json.corrupt").exists(), "the corrupt file is preserved");
    }

    #[test]
    fn state_file_exists_throughout_the_replacement_of_a_corrupt_one() {
        let (temp, store) = temp_store();
        let path = temp.path().join(MEMBER_STATE.name);
        for _ in 0..20 {
            std::fs::write(&path, "torn").unwrap();
            std::thread::scope(|scope| {
                let saving = scope.spawn(|| store.save_member_state(&MemberState::default()).unwrap());
                while !saving.is_finished() {
                    assert!(path.exists(), "after a crash at this point, the member would look new");
                }
            });
        }
    }

    #[test]
    fn safety_data_of_a_later_release_stops_the_start_and_is_never_replaced() {
        let later = r#"{"version": 2, "release": "7.0.0", "content": {}}"#;
        let names = ["member-state", "fence", "maintenance", "differences", "consistency"];
        check_all_rows(names.map(|name| format!("{name}.json")), |name| {
            let (temp, store) = temp_store();
            std::fs::write(temp.path().join(OUTCOME.name), later).unwrap();
            std::fs::write(temp.path().join(&name), "torn").unwrap();
            store.ensure_formats_known().unwrap();
            std::fs::write(temp.path().join(&name), later).unwrap();
            let refusal = store.ensure_formats_known().unwrap_err().to_string();
            let parts = [&name, "release 7.0.0", protocol::compatibility::RELEASE, "version 2 instead of 1"];
            assert!(parts.iter().all(|part| refusal.contains(part)), "{refusal}");

            let _ = store.save_member_state(&MemberState::default());
            let _ = store.quarantine_corrupt_maintenance_file();
            let _ = store.save_maintenance(&MaintenanceRecords::default());
            let _ = CONSISTENCY_RECORD.save(temp.path(), &Default::default());
            assert_eq!(std::fs::read_to_string(temp.path().join(&name)).unwrap(), later);
        });
    }

    // Covers: H1
    #[test]
    fn maintenance_persists_and_corrupt_only_copy_counts_as_on() {
        let (temp, store) = temp_store();
        let maintenance_reason =
            |store: &StateStore| {
                ClusterMaintenance::from_member("mysql/0", &store.load_maintenance(5, &cluster_of_size(3)))
                    .block_reason(protocol::maintenance::MaintenanceGatedAction::Start, "mysql/0", None)
            };
        assert_eq!(maintenance_reason(&store), None, "maintenance mode is off on first boot");
        let records = MaintenanceRecords::from(vec![maintenance_on_record(MaintenanceScope::Cluster, 1)]);
        store.save_maintenance(&records).unwrap();
        assert_eq!(
            store.load_maintenance(5, &cluster_of_size(3)),
            LocalMaintenanceRecords { records, read_error: None, read_at_unix_secs: 5 }
        );
        store
            .save_maintenance(&MaintenanceRecords::from(vec![maintenance_on_record(
                MaintenanceScope::Member("mysql/4".into()),
                1,
            )]))
            .unwrap();
        assert_eq!(
            store.load_maintenance(5, &cluster_of_size(3)).records,
            MaintenanceRecords::default(),
            "records of a removed member are dropped"
        );
        let path = temp.path().join("maintenance.json");
        let intact = std::fs::read(&path).unwrap();
        check_all_rows([&b""[..], &intact[..intact.len() / 2], b"{\"version\": 2, \"content\": []}"], |corrupt| {
            std::fs::write(&path, corrupt).unwrap();
            let reason = maintenance_reason(&store).unwrap().to_string();
            assert!(reason.contains("mysql/0") && reason.contains("counts as on"), "{reason}");
        });
        store.quarantine_corrupt_maintenance_file().unwrap();
        assert_eq!(maintenance_reason(&store), None);
        assert!(temp.path().join("maintenance.json.corrupt").exists(), "the corrupt file is preserved");
    }

    // Covers: A13
    #[test]
    fn fence_expires_by_uptime_not_wall_clock() {
        let (_temp, store) = temp_store();
        let fence = Fence {
            operation_id: Uuid::from_u128(1),
            owner: "o".into(),
            is_coordinator: true,
            reason: "r".into(),
            ttl_secs: 60,
            bootstrap_consumed: false,
            start_allowed: false,
        };
        let at = |boot: &str, uptime_secs| BootInstant { boot_id: boot.into(), uptime_secs };
        store.save_fence(&fence, at("a", 1000)).unwrap();
        let rows = [
            (at("a", 1010), Some(50), "ten seconds later"),
            (at("a", 1060), None, "the fence has expired"),
            (at("b", 3), Some(60), "after a reboot the owner may still rely on the fence"),
            (at("b", 100_000), Some(60), "after a reboot, regardless of uptime"),
        ];
        check_all_rows(rows, |(now, remaining_secs, case)| {
            assert_eq!(store.load_active_fence(&now).unwrap().map(|fence| fence.ttl_secs), remaining_secs, "{case}");
        });
        store.remove_fence().unwrap();
        assert_eq!(store.load_active_fence(&at("a", 1010)).unwrap(), None);
    }

    // The previous copy preserves the history if the member state file is corrupted.
    // Covers: B5
    #[test]
    fn previous_member_state_is_kept_as_backup() {
        let (temp, store) = temp_store();
        assert!(store.load_previous_member_state().is_none());
        let mut member_state = MemberState::default();
        for seqno in [9, 10] {
            member_state.set_durable_position(fixtures::position_at(seqno));
            store.save_member_state(&member_state).unwrap();
        }
        std::fs::write(temp.path().join(MEMBER_STATE.name), "").unwrap();
        assert_eq!(store.load_previous_member_state().unwrap().data.durable_position, Some(fixtures::position_at(9)));
    }
}
