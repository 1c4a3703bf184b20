//! What an operator must review in the restored data: accounts that the manifest lacks, and disabled events.

use host::sql::seed::UndeclaredAccount;
use terminal::escape_control_characters;

#[derive(Debug)]
pub(crate) struct RestoreReview {
    pub undeclared_accounts: Vec<UndeclaredAccount>,
    /// The scheduled events that are disabled on every member.
    pub disabled_events: Vec<String>,
}

impl RestoreReview {
    /// Returns one paragraph for each kind of finding.
    pub fn notes(&self) -> Vec<String> {
        let accounts = |is_seeded: bool| -> Vec<String> {
            let accounts = self.undeclared_accounts.iter().filter(|account| account.is_seeded == is_seeded);
            accounts.map(|account| escape_control_characters(&account.name)).collect()
        };
        let findings = [
            (
                "These accounts are not in the manifest, and can log in",
                accounts(false),
                "They have the passwords of the restored data. To drop one, add it to removed_users and deploy.",
            ),
            (
                "These accounts are not in the manifest, and get locked",
                accounts(true),
                "They were seeded by another manifest. To unlock one, add it to seeded_users and deploy.",
            ),
            (
                "These events are disabled in the restored data",
                self.disabled_events.clone(),
                "To enable one, have its owner run `ALTER EVENT name ENABLE` on one member.",
            ),
        ];
        let findings = findings.into_iter().filter(|(_, names, _)| !names.is_empty());
        findings.map(|(finding, names, advice)| format!("{finding}: {}. {advice}", names.join(", "))).collect()
    }
}
