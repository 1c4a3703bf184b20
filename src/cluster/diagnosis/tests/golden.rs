//! What an operator reads, word for word: a page for each code of a cluster, a part of one for each code of a member,
//! in `spec/golden/pages`. `GOLDEN=write cargo test diagnosis -- --test-threads 1` writes them anew after a change of
//! words; read what has changed as somebody who was woken.

use std::path::PathBuf;
use std::sync::Arc;

use super::*;
use crate::cluster::doing::Running;
use crate::cluster::standing::Standing;

/// The page of a case.
pub(super) fn page(views: &[MemberView]) -> String {
    let views = lifelike(views);
    assert_fits(&diagnose(&cluster(u32::try_from(views.len()).unwrap()), &views), &views)
}

/// A case says only what its rule reads. A page shows the rest too, which must fit to it.
pub(super) fn lifelike(views: &[MemberView]) -> Vec<MemberView> {
    let mut views = views.to_vec();
    for view in &mut views {
        let Sight::Seen(o) = &mut view.sight else { continue };
        let o = Arc::make_mut(o);
        o.peers.retain(|peer| peer.name != view.member.name);
        let open = !matches!(o.sql, Sql::Closed { .. });
        if open {
            (o.ports.galera, o.ports.sql) = (true, true);
        }
        if let (Some(None), File::Present(saved)) =
            (o.wsrep.as_ref().map(|w| w.cluster_state_uuid), &mut o.disk.grastate)
        {
            saved.uuid = Uuid::NIL;
            o.position = Standing::unknown(Why::NoPosition, "its server reports no history");
        }
        let SupervisorSight::Present(supervisor) = &mut o.supervisor else { continue };
        if open && supervisor.phase == Phase::Starting {
            (supervisor.phase, supervisor.view_seconds) = (Phase::Serving, Some(60));
        }
        let running = match &o.wsrep {
            Some(w) if w.local_state == LocalState::Inconsistent => Running::VotedOut,
            Some(w) if w.local_state == LocalState::Joining => Running::Climbs(None),
            Some(w) if !w.is_primary() => Running::WithoutQuorum(w.local_state_comment.clone(), None),
            Some(w) if w.local_state == LocalState::Synced => Running::Synced(w.cluster_size),
            Some(w) => Running::Primary(w.local_state_comment.clone()),
            None if open => Running::Silent,
            None => Running::Starts(StartMode::Join),
        };
        match supervisor.phase {
            Phase::Starting | Phase::Serving => supervisor.detail = running.to_string(),
            Phase::Stopping => supervisor.detail = "stopping mariadbd: drain".into(),
            _ => {}
        }
    }
    views
}

fn file(code: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../spec/golden/pages").join(format!("{code}.txt"))
}

/// The first case of a code is the one whose text is kept; of the others this says nothing.
pub(super) fn reads_as_kept(code: &str, case: &str, text: &str) {
    let (path, text) = (file(code), format!("{case}\n\n{}\n", text.trim_end()));
    let kept = std::fs::read_to_string(&path).ok();
    if kept.as_ref().is_some_and(|kept| kept.lines().next() != Some(case)) {
        return;
    }
    if std::env::var_os("GOLDEN").is_some() {
        std::fs::write(path, text).unwrap();
    } else if let Some(kept) = kept {
        assert_eq!(text, kept, "{code}");
    }
}

#[test]
fn each_code_has_a_text_that_is_kept() {
    let codes = include_str!("../codes.rs");
    let of = |name: &str| {
        let variants = codes.split_once(&format!("pub enum {name} {{")).unwrap().1.split_once("\n}").unwrap().0;
        variants
            .lines()
            .filter_map(|line| line.trim().strip_suffix(','))
            .filter(|v| v.chars().all(char::is_alphanumeric))
    };
    let cluster = of("ClusterCode").map(|code| format!("cluster-{code}"));
    let member = of("MemberCode").map(|code| format!("member-{code}"));
    let lacking: Vec<String> = cluster.chain(member).filter(|code| !file(code).exists()).collect();
    assert!(lacking.is_empty(), "no case of a table shows {lacking:?}");
    // What no case has any more is compared with nothing.
    let tables = [include_str!("mod.rs"), include_str!("members.rs"), include_str!("screens.rs")].concat();
    for kept in std::fs::read_dir(file("any").parent().unwrap()).unwrap().map(|entry| entry.unwrap().path()) {
        let text = std::fs::read_to_string(&kept).unwrap();
        let case = text.lines().next().unwrap_or_default();
        assert!(tables.contains(&format!("\"{case}\"")), "{}: no table has the case {case:?}", kept.display());
    }
}
