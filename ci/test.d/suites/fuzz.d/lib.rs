//! Code shared by the fuzz targets. The first line of an input names its kind, and the rest is the content, so that
//! seeds and failing inputs are easy to read and edit.

pub mod agent;
pub mod cluster;
pub mod disk;
pub mod mutate;

/// The password that the targets plant in configurations and logs. It must never appear in any output.
pub const SECRET: &str = "planted-Sekret_1";

/// Splits an input into its kind and its content. Returns `None` if there is no valid first line.
pub fn split_input(data: &[u8]) -> Option<(&str, &[u8])> {
    let end = data.iter().position(|b| *b == b'\n')?;
    let (kind, content) = data.split_at(end);
    Some((std::str::from_utf8(kind).ok()?, content.get(1..)?))
}

/// Decodes bytes the way the programs decode file contents.
pub fn lossy_text(content: &[u8]) -> String {
    String::from_utf8_lossy(content).into_owned()
}

/// Asserts that serializing and deserializing `value` does not change its JSON form.
pub fn assert_json_round_trip<T: serde::Serialize + serde::de::DeserializeOwned>(value: &T) {
    let first = serde_json::to_value(value).expect("serialize");
    let reparsed: T = serde_json::from_value(first.clone()).expect("deserialize");
    assert_eq!(
        first,
        serde_json::to_value(&reparsed).expect("serialize again"),
        "the JSON round trip changed the value"
    );
}
