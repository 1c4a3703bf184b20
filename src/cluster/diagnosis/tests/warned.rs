//! Exactly what is warned of: a warning without a cause teaches people to read none.

use super::findings::{diagnosed, in_one_zone, names};
use super::*;
use crate::cluster::arbitration::{ArbitratorSeen, ArbitratorWord, Component};
use crate::cluster::member::Arbitrator;

#[test]
fn s4_s12_s19_where_a_warning_begins_and_whom_it_names() {
    let third = |o| all([three(0), three(1), o]);
    let free = |bytes| third(three(2).with(|o| o.host.free_bytes = Some(bytes)));
    let soon = Certificate { property: "tls.server.certificate".into(), days_left: 3 };
    let ends = third(three(2).with(|o| o.host.certificate = Some(soon.clone())));
    let refuses = |age| {
        all([three(0).finds(&[2], PortAnswer::Refused), three(1), three(2).with(|o| o.process_seconds = Some(age))])
    };
    let cut = Cut { from: "mysql/0".into(), to: "mysql/2".into() };
    let one_unseen = in_one_zone(vec![seen(three(0)), seen(three(1)), silent(2)]);
    let rows = [
        (free(0), vec![], "one full disk is that member's finding"),
        (free((512 << 20) - 1), vec![Warning::DiskNearlyFull(names(&[2]))], "too little"),
        (free(512 << 20), vec![], "just enough"),
        (ends, vec![Warning::CertificateEnds(soon, names(&[2]))], "only who has it"),
        (refuses(14), vec![], "the peer may have knocked before it listened"),
        (refuses(15), vec![Warning::LinksCut(vec![cut])], "not any more"),
        (in_one_zone(all([primary(0, 9, &[0]).of(1)])), vec![Warning::SingleNode], "one cannot be spread"),
        (one_unseen, vec![Warning::AllInZone("z1".into())], "one that is not seen tells nothing of its zone"),
    ];
    every(rows, |(views, warnings, why)| assert_eq!(diagnosed(&views).warnings, warnings, "{why}"));
}

#[test]
fn q13_an_arbitrator_is_one_of_our_votes_and_is_missed() {
    let name = || "arbitrator/0".to_owned();
    let arbitrators = vec![Arbitrator { name: name(), id: "a".into(), az: None, address: "10.0.0.9".into() }];
    let cluster = Cluster { arbitrators, ..cluster(2) };
    let says = |component| ArbitratorWord {
        name: name(),
        seen: Some(ArbitratorSeen { name: name(), id: "a".into(), component, group: None, detail: "why".into() }),
        why_unseen: None,
    };
    let unseen = || ArbitratorWord { name: name(), seen: None, why_unseen: Some("why".into()) };
    let hears = |o: Observation, word| o.with(|o| o.arbitrators = vec![word]);
    let counts = |o: Observation| {
        o.wsrep(|w| {
            w.cluster_size += 1;
            w.incoming_addresses.push(',');
        })
    };
    let votes = says(Some(Component { primary: true, voters: 3 }));
    let missed = |seen| {
        vec![Warning::OneMoreLoss, Warning::ArbitratorsAbsent(vec![Absence { name: name(), seen, why: "why".into() }])]
    };
    let rows = [
        ([hears(pair(0), unseen()), hears(pair(1), votes)].map(counts), vec![], "one sees it vote"),
        ([counts(primary(0, 9, &[0])), down(1, 9)], vec![Warning::OneMoreLoss], "it and one member are left"),
        ([hears(pair(0), unseen()), hears(pair(1), says(None))], missed(true), "it says itself why not"),
        ([hears(pair(0), unseen()), pair(1)], missed(false), "nobody reaches it"),
    ];
    every(rows, |(of, warnings, why)| {
        assert_eq!(diagnose(&cluster, &all(of.map(|o| o.of(2)))).warnings, warnings, "{why}");
    });
}
