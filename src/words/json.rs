//! A diagnosis for programs, as `docs/diagnose.schema.json` describes it: the sentences that people read, and the
//! commands apart from them.

use serde::{Serialize, Serializer};

use super::commands::Command;
use crate::cluster::diagnosis::advice::Step;
use crate::cluster::diagnosis::{
    Advice, Class, ClusterCode, Confidence, Diagnosis, MemberCode, MemberDiagnosis, Warning, WarningCode,
};

#[derive(Serialize)]
struct Told {
    code: ClusterCode,
    class: Class,
    sentence: String,
    since_seconds: Option<u64>,
    advice: ToldAdvice,
    evidence: Vec<String>,
    confidence: Confidence,
    needs_second_look: bool,
    warnings: Vec<ToldWarning>,
    members: Vec<ToldMember>,
}

#[derive(Serialize)]
struct ToldAdvice {
    run: String,
    by_itself: String,
    prevented_by: Option<String>,
    last_resort: Option<String>,
    commands: Vec<ToldCommand>,
    never: &'static str,
}

#[derive(Serialize)]
struct ToldCommand {
    on: Option<String>,
    run: String,
    last_resort: bool,
}

#[derive(Serialize)]
struct ToldWarning {
    code: WarningCode,
    sentence: String,
}

#[derive(Serialize)]
struct ToldMember {
    name: String,
    code: MemberCode,
    sentence: String,
    since_seconds: Option<u64>,
    evidence: Vec<String>,
}

impl Serialize for Diagnosis {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let warning = |w: &Warning| ToldWarning { code: w.code(), sentence: w.to_string() };
        Told {
            code: self.code,
            class: self.class,
            sentence: self.finding.to_string(),
            since_seconds: self.since_seconds,
            advice: advice(&self.advice),
            evidence: self.evidence.iter().map(ToString::to_string).collect(),
            confidence: self.confidence,
            needs_second_look: self.needs_second_look,
            warnings: self.warnings.iter().map(warning).collect(),
            members: self.members.iter().map(member).collect(),
        }
        .serialize(serializer)
    }
}

fn member(of: &MemberDiagnosis) -> ToldMember {
    ToldMember {
        name: of.name.clone(),
        code: of.code,
        sentence: of.sentence(),
        since_seconds: of.since_seconds,
        evidence: of.details().map(ToString::to_string).collect(),
    }
}

fn advice(of: &Advice) -> ToldAdvice {
    let told = |Command { on, run }: Command, last_resort: bool| ToldCommand { on, run, last_resort };
    let first = of.first.iter().flat_map(Step::commands).map(|command| told(command, false));
    let last = of.last_resort.iter().filter_map(|last| Some(told(last.command()?, true)));
    ToldAdvice {
        run: of.first(),
        by_itself: of.by_itself(),
        prevented_by: of.prevented_by.as_ref().map(ToString::to_string),
        last_resort: of.last(),
        commands: first.chain(last).collect(),
        never: of.never(),
    }
}
