//! A writer for the Prometheus text exposition format, version 0.0.4.

use std::collections::BTreeSet;
use std::fmt::Write as _;

/// Builds the body of a `/metrics` response.
#[derive(Debug, Default)]
pub struct MetricsWriter {
    text: String,
    declared_families: BTreeSet<String>,
}

/// The Prometheus metric type, as written in a `# TYPE` line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MetricType {
    Gauge,
    Counter,
    /// Used for MariaDB status variables, which the server does not classify as gauges or counters.
    Untyped,
}

impl MetricsWriter {
    /// Writes a sample without labels. Writes nothing for `None`, because a zero would be misleading.
    pub fn write_number(&mut self, kind: MetricType, name: &str, help: &str, value: Option<f64>) {
        if let Some(value) = value {
            self.write_sample(kind, name, help, &[], value);
        }
    }

    /// Writes a gauge with the value 1 or 0.
    pub fn write_bool(&mut self, name: &str, help: &str, value: bool) {
        self.write_sample(MetricType::Gauge, name, help, &[], f64::from(u8::from(value)));
    }

    /// Writes one sample, preceded by `# HELP` and `# TYPE` on the first use of `name`. Callers must write all samples
    /// of a metric consecutively.
    pub fn write_sample(&mut self, kind: MetricType, name: &str, help: &str, labels: &[(&str, &str)], value: f64) {
        if self.declared_families.insert(name.to_owned()) {
            let kind = match kind {
                MetricType::Gauge => "gauge",
                MetricType::Counter => "counter",
                MetricType::Untyped => "untyped",
            };
            let _ = writeln!(self.text, "# HELP {name} {}\n# TYPE {name} {kind}", escape_text(help, false));
        }
        self.text.push_str(name);
        for (index, (label, value)) in labels.iter().enumerate() {
            let separator = if index == 0 { '{' } else { ',' };
            let _ = write!(self.text, "{separator}{label}=\"{}\"", escape_text(value, true));
        }
        if !labels.is_empty() {
            self.text.push('}');
        }
        let _ = writeln!(self.text, " {value}");
    }

    pub fn into_text(self) -> String {
        self.text
    }
}

fn escape_text(text: &str, label: bool) -> String {
    let text = text.replace('\\', "\\\\").replace('\n', "\\n");
    if label { text.replace('"', "\\\"") } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn family_header_is_written_once_and_values_are_escaped() {
        let mut writer = MetricsWriter::default();
        writer.write_sample(MetricType::Gauge, "a_b", "Help\nme.", &[("x", "1\"\\\n"), ("y", "2")], 1.0);
        writer.write_sample(MetricType::Gauge, "a_b", "Help.", &[("x", "3")], 0.25);
        writer.write_number(MetricType::Counter, "c_total", "C.", Some(12_345_678_901.0));
        writer.write_number(MetricType::Gauge, "d", "Not known.", None);
        assert_eq!(
            writer.into_text(),
            "# HELP a_b Help\\nme.\n# TYPE a_b gauge\na_b{x=\"1\\\"\\\\\\n\",y=\"2\"} 1\na_b{x=\"3\"} 0.25\n# HELP c_total C.\n# TYPE c_total counter\nc_total 12345678901\n"
        );
    }
}
