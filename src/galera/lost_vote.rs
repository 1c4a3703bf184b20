//! Finds out why a server lost an inconsistency vote.
//!
//! The evidence for a lost vote is the server's `wsrep_status_file`, a JSON document with its last four errors. Unlike in
//! the error log, each message is one string, so a client cannot forge the start of one (`wsrep-lib/src/reporter.cpp`).

use serde::Deserialize;

use crate::position::Position;

/// Start of the message for a write set that failed here (`handle_apply_error` in `galera/src/replicator_smm.cpp`).
const FAILED_HERE: &str = "WSREP: Inconsistency detected: ";
/// Starts of the messages for a write set that succeeded here (`process_vote`).
const SUCCEEDED_HERE: [&str; 3] = [VOTED_FOR_SUCCESS, "WSREP: Got negative vote", "WSREP: Failed to vote"];
const VOTED_FOR_SUCCESS: &str = "WSREP: Vote 0 (success) on ";
/// Start of the message for a GRA file that could not be created (`sql/wsrep_binlog.cc`).
const GRA_FILE_ERROR: &str = "WSREP: Failed to open file";
const APPLIER_ERROR: &str = "Slave SQL: ";
const APPLIER_STATEMENT_ERROR: &str = "Slave SQL: Error '";

#[derive(Deserialize)]
struct StatusFile {
    errors: Vec<Message>,
}

#[derive(Deserialize)]
struct Message {
    msg: String,
}

/// Returns the seqno in the name of a `GRA_THREAD_SEQNO_v2.log` file, in which an applier saves a write set that failed.
pub fn parse_gra_file_name(name: &str) -> Option<u64> {
    name.strip_circumfix("GRA_", "_v2.log")?.split_once('_')?.1.parse().ok()
}

/// Returns the position of the DDL statement over which the server left the cluster, if that statement failed here.
/// Returns `None` after any other vote, and if the evidence is incomplete. `failed_seqnos` are those of the server's own
/// [GRA files](parse_gra_file_name).
pub fn find_failed_ddl(status_file: &str, failed_seqnos: &[u64]) -> Option<Position> {
    let errors = serde_json::from_str::<StatusFile>(status_file).ok()?.errors;
    let messages = || errors.iter().map(|error| error.msg.as_str());
    if messages().any(|message| SUCCEEDED_HERE.iter().any(|start| message.starts_with(start))) {
        return None;
    }
    let (index, reason) = messages().enumerate().find_map(|(at, text)| Some((at, text.strip_prefix(FAILED_HERE)?)))?;
    // A joiner does not vote, so any failure during an IST removes it. So does a network fault that ends the vote.
    let prefixes = ["Inconsistent by consensus on ", "Failed on preordered ", "Could not reach consensus on "];
    let rest = prefixes.iter().find_map(|prefix| reason.strip_prefix(prefix))?;
    let position: Position = rest.split_whitespace().next()?.trim_end_matches(':').parse().ok()?;
    let is_ddl = match messages().take(index).rfind(|message| message.starts_with(APPLIER_ERROR)) {
        Some(message) => message.starts_with(APPLIER_STATEMENT_ERROR),
        // No applier has failed, so the statement was a client's. Only DDL is replicated before it runs.
        None => !failed_seqnos.contains(&position.seqno()) && !messages().any(|it| it.starts_with(GRA_FILE_ERROR)),
    };
    is_ddl.then_some(position)
}

/// Returns whether the error log ends within a vote that the node `node_name` has cast, and that has no winner yet.
/// A client can forge these lines, so use the answer only to confirm other evidence.
pub fn is_waiting_for_votes(error_log: &str, node_name: &str) -> bool {
    let own_votes = ["initiates", "responds to"].map(|verb| format!("({node_name}) {verb} vote on "));
    let mut undecided = error_log.lines().rev().take_while(|line| !line.starts_with("Winner: "));
    undecided.any(|line| own_votes.iter().any(|vote| line.contains(vote)))
}

/// Returns whether the status file is valid, and shows no vote that has removed the server.
pub fn has_lost_no_vote(status_file: &str) -> bool {
    let is_lost_vote =
        |error: &Message| SUCCEEDED_HERE.iter().chain([&FAILED_HERE]).any(|it| error.msg.starts_with(it));
    serde_json::from_str::<StatusFile>(status_file).is_ok_and(|file| !file.errors.iter().any(is_lost_vote))
}

/// Returns the error number of the last statement that failed in an applier. Galera logs none for a vote that it could
/// not send. The message includes the client's statement, so use the number only for display.
pub fn last_applier_statement_error(status_file: &str) -> Option<u16> {
    let errors = serde_json::from_str::<StatusFile>(status_file).ok()?.errors;
    let error = errors.iter().rfind(|error| error.msg.starts_with(APPLIER_STATEMENT_ERROR))?;
    error.msg.rsplit_once("error code: ")?.1.trim().parse().ok()
}

/// Returns whether the server left the cluster over a write set that it never applied, because its SST had the result.
/// `sst_info` is the `donor_galera_info` file, which starts with the position of that SST.
///
/// Galera asks a joiner to vote on every write set that failed during the SST, and the joiner answers "success". DDL
/// that fails on all members therefore removes it, although its data is the donor's (measured on Galera 26.4.23).
pub fn is_vote_within_sst(status_file: &str, sst_info: &str) -> bool {
    let first_position = |text: &str| text.split_whitespace().next()?.parse::<Position>().ok();
    let errors = serde_json::from_str::<StatusFile>(status_file).map(|file| file.errors).unwrap_or_default();
    let vote = errors.iter().find_map(|error| first_position(error.msg.strip_prefix(VOTED_FOR_SUCCESS)?));
    let has_failed = errors.iter().any(|error| error.msg.starts_with(FAILED_HERE));
    let is_within = |(vote, sst): (Position, Position)| vote.try_cmp(sst).is_ok_and(|order| order.is_le());
    !has_failed && vote.zip(first_position(sst_info)).is_some_and(is_within)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;
    use crate::table_test::check_all_rows;

    const AT: &str = "289e555f-05ab-11f2-83a5-b2b776316c0a:45";

    fn status_file(errors: &[&str]) -> String {
        json!({ "errors": errors.iter().map(|msg| json!({ "timestamp": 1.0, "msg": msg })).collect::<Vec<_>>() })
            .to_string()
    }

    #[test]
    fn node_waits_only_between_its_own_vote_and_the_result() {
        let own = &format!("WSREP: Member 1(mysql-1) initiates vote on {AT},f9b6:  Error_code: 1062;");
        let answer = &format!("WSREP: Member 1(mysql-1) responds to vote on {AT},0000: Success");
        let other = &format!("WSREP: Member 0(mysql-0) initiates vote on {AT},f9b6:  Error_code: 1062;");
        let rows: [(&[&str], _); 4] = [
            (&[own, "Waiting for more votes."], true),
            (&[other, answer], true),
            (&[other], false),
            (&[own, "Winner: f9b6", other], false),
        ];
        check_all_rows(rows, |(lines, waits)| assert_eq!(is_waiting_for_votes(&lines.join("\n"), "mysql-1"), waits));
    }

    #[test]
    fn only_a_statement_that_failed_here_counts() {
        let lost = &format!("{FAILED_HERE}Inconsistent by consensus on {AT}\n\t at replicator_smm.cpp:1345");
        let in_ist = &format!("{FAILED_HERE}Failed on preordered {AT}: inconsistency.\n\t at replicator_smm.cpp:1345");
        let unfinished =
            &format!("{FAILED_HERE}Could not reach consensus on {AT} (rcode: -107), assuming inconsistency.");
        let succeeded = &format!("WSREP: Vote 0 (success) on {AT} is inconsistent with group. Leaving cluster.");
        let ddl = "Slave SQL: Error 'Table 'n' already exists' on query. Default database: ''. Query: 'CREATE TABLE n'";
        let row = "Slave SQL: Could not execute Write_rows_v1 event on table x.t; Duplicate entry '1'";
        let forged = &format!("{ddl}\n{lost}");
        let rows: [(&[&str], &[u64], _, _); 13] = [
            (&[lost], &[], true, "on the writer"),
            (&[ddl, lost], &[45], true, "on a standby"),
            (&[ddl, in_ist], &[45], true, "during an IST"),
            (&[unfinished], &[], true, "the vote did not finish"),
            (&[row, unfinished], &[45], false, "a vote on rows did not finish"),
            (&[ddl, row, lost], &[45], false, "rows, after earlier DDL"),
            (&[row, lost], &[], false, "rows, on a full disk"),
            (&[lost], &[45], false, "an applier failed without a message"),
            (&["InnoDB: a", "InnoDB: b", "InnoDB: c", lost], &[], true, "on a writer with earlier errors"),
            (&[GRA_FILE_ERROR, "InnoDB: b", "InnoDB: c", lost], &[], false, "an applier left no trace"),
            (&[succeeded], &[], false, "the statement succeeded here"),
            (&[lost, succeeded], &[], false, "both"),
            (&[forged], &[], false, "a client's text"),
        ];
        check_all_rows(rows, |(errors, failed_seqnos, is_found, case)| {
            let expected = is_found.then(|| AT.parse().unwrap());
            assert_eq!(find_failed_ddl(&status_file(errors), failed_seqnos), expected, "{case}");
        });
    }

    #[test]
    fn applier_error_is_that_of_the_last_statement() {
        let failed = |code| format!("Slave SQL: Error 'a' on query. Query: 'b', Internal MariaDB error code: {code}");
        assert_eq!(last_applier_statement_error(&status_file(&[&failed(1050), &failed(1062), "other"])), Some(1062));
        assert_eq!(last_applier_statement_error(&status_file(&["other"])), None);
    }

    #[test]
    fn vote_is_within_an_sst_up_to_its_position() {
        let succeeded = &format!("{VOTED_FOR_SUCCESS}{AT} is inconsistent with group. Leaving cluster.");
        let failed = &format!("{FAILED_HERE}Inconsistent by consensus on {AT}");
        let rows: [(&[&str], _, _); 5] = [
            (&[succeeded], format!("{AT} 0\n"), true),
            (&[succeeded], AT.replace(":45", ":44 0"), false),
            (&[succeeded], AT.replace("289e", "389e"), false),
            (&[succeeded], String::new(), false),
            (&[succeeded, failed], AT.to_owned(), false),
        ];
        check_all_rows(rows, |(errors, sst_info, expected)| {
            assert_eq!(is_vote_within_sst(&status_file(errors), &sst_info), expected, "{sst_info}");
        });
    }

    #[test]
    fn gra_file_name_has_the_seqno() {
        let names = ["GRA_1_12_v2.log", "GRA_database", "tc.log"];
        assert_eq!(names.map(parse_gra_file_name), [Some(12), None, None]);
    }

    proptest! {
        #[test]
        fn client_text_is_never_evidence(before in ".*", after in ".*") {
            let message = format!("{APPLIER_STATEMENT_ERROR}{before}{FAILED_HERE}Inconsistent by consensus on {AT} {after}");
            prop_assert_eq!(find_failed_ddl(&status_file(&[&message, &message]), &[]), None);
        }
    }
}
