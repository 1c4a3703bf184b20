//! A writer for the Prometheus text exposition format, version 0.0.4.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};

/// The definition of a Prometheus metric: its name, type, labels and HELP text.
#[derive(Debug, Clone, Copy)]
pub struct Metric {
    pub name: &'static str,
    /// The Prometheus metric type: `gauge`, `counter` or `untyped`, as written in a `# TYPE` line.
    pub kind: &'static str,
    /// Names of the labels that this metric has in addition to the [`IdentityLabels`].
    pub labels: &'static [&'static str],
    pub help: &'static str,
}

/// The Prometheus labels that identify the exporting instance. Every sample carries them.
#[derive(Debug, Clone, Copy)]
pub struct IdentityLabels<'a> {
    /// Name of the BOSH deployment. It distinguishes clusters that keep the default cluster name.
    pub deployment: &'a str,
    pub cluster: &'a str,
    /// The instance that exports the metrics, such as `mysql/1` or `arbitrator/0`.
    pub member: &'a str,
}

/// Builds a `/metrics` response.
#[derive(Debug)]
pub struct MetricsWriter {
    text: String,
    identity: String,
    declared_families: BTreeSet<&'static str>,
}

impl MetricsWriter {
    pub fn new(labels: IdentityLabels) -> MetricsWriter {
        let [deployment, cluster, member] = [labels.deployment, labels.cluster, labels.member].map(escape_label_value);
        let identity = format!("deployment=\"{deployment}\",cluster=\"{cluster}\",member=\"{member}\"");
        MetricsWriter { text: String::new(), identity, declared_families: BTreeSet::new() }
    }

    /// Writes a sample of a metric that has no labels of its own.
    pub fn write(&mut self, metric: Metric, value: impl Into<f64>) {
        self.write_labeled(metric, &[], value);
    }

    /// Like [`Self::write`], but writes nothing for an unknown value, because a zero would be misleading.
    pub fn write_if_known(&mut self, metric: Metric, value: Option<u64>) {
        if let Some(value) = value {
            self.write(metric, value as f64);
        }
    }

    /// Writes a sample with `label_values` in the order of `metric.labels`. The first sample of a metric is preceded by
    /// `# HELP` and `# TYPE`, so callers must write all samples of a metric consecutively.
    pub fn write_labeled(&mut self, metric: Metric, label_values: &[&str], value: impl Into<f64>) {
        let Metric { name, kind, labels, help } = metric;
        if self.declared_families.insert(name) {
            let _ = writeln!(self.text, "# HELP {name} {help}\n# TYPE {name} {kind}");
        }
        let _ = write!(self.text, "{name}{{{}", self.identity);
        for (label, label_value) in labels.iter().zip(label_values) {
            let _ = write!(self.text, ",{label}=\"{}\"", escape_label_value(label_value));
        }
        let _ = writeln!(self.text, "}} {}", value.into());
    }

    pub fn into_text(self) -> String {
        self.text
    }
}

impl IntoResponse for MetricsWriter {
    fn into_response(self) -> Response {
        ([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], self.into_text()).into_response()
    }
}

fn escape_label_value(text: &str) -> String {
    text.replace('\\', "\\\\").replace('\n', "\\n").replace('"', "\\\"")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_sample_has_the_escaped_identity_labels() {
        let labeled = Metric { name: "a", kind: "gauge", labels: &["x"], help: "A." };
        let plain = Metric { name: "b_total", kind: "counter", labels: &[], help: "B." };
        let mut writer = MetricsWriter::new(IdentityLabels { deployment: "d", cluster: "c\"\\", member: "mysql/1" });
        writer.write_labeled(labeled, &["1\n"], true);
        writer.write_labeled(labeled, &["2"], 0.25);
        writer.write_if_known(plain, None);
        writer.write_if_known(plain, Some(12_345_678_901));
        let expected = r#"# HELP a A.
# TYPE a gauge
a{deployment="d",cluster="c\"\\",member="mysql/1",x="1\n"} 1
a{deployment="d",cluster="c\"\\",member="mysql/1",x="2"} 0.25
# HELP b_total B.
# TYPE b_total counter
b_total{deployment="d",cluster="c\"\\",member="mysql/1"} 12345678901
"#;
        assert_eq!(writer.into_text(), expected);
    }
}
