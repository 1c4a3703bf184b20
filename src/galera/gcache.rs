//! Parses the preamble of `galera.cache`.

use crate::uuid::Uuid;

/// Name of Galera's write-set cache file in the data directory.
pub const GCACHE_FILE_NAME: &str = "galera.cache";

/// Returns the state UUID in the preamble of `galera.cache`. Galera keeps this copy when it zeroes `grastate.dat`.
pub fn parse_gcache_state_uuid(preamble: &[u8]) -> Option<Uuid> {
    let text: String =
        preamble.iter().take(1024).take_while(|b| b.is_ascii() && **b != 0).map(|b| *b as char).collect();
    let gid = text.lines().find_map(|line| line.strip_prefix("GID:"))?;
    let uuid: Uuid = gid.trim().parse().ok()?;
    (!uuid.is_nil()).then_some(uuid)
}

#[cfg(test)]
mod tests {
    use super::*;

    const UUID: &str = "746e46f3-8f76-11e7-9c1c-a220eabab4ba";

    #[test]
    fn state_uuid_is_parsed_from_gcache_preamble() {
        let preamble = format!("Version: 2\nGID: {UUID}\nseqno_min: 3\nseqno_max: 9\noffset: 1280\nsynced: 1\n\n\0\0");
        assert_eq!(parse_gcache_state_uuid(preamble.as_bytes()), UUID.parse().ok());
        assert_eq!(
            parse_gcache_state_uuid(format!("Version: 2\n\0\nGID: {UUID}\n").as_bytes()),
            None,
            "text after the terminating NUL is ignored"
        );
        assert_eq!(parse_gcache_state_uuid(b""), None);
        assert_eq!(parse_gcache_state_uuid(format!("GID: {}\n", Uuid::NIL).as_bytes()), None);
    }
}
