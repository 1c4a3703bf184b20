//! Picks the statements and their results out of the MariaDB protocol. A client sends its next command only after the
//! server has answered, so each command starts at the first byte after a response.

const HEADER_BYTES: usize = 4;
/// Leaves room for the comments that tools put before a statement.
const MAX_CAPTURED_BYTES: usize = 4096;
const COM_INIT_DB: u8 = 2;
const COM_QUERY: u8 = 3;
const ERROR_PACKET: u8 = 0xff;
/// The client library's error for a connection that ends during a statement.
const CR_SERVER_LOST: u16 = 2013;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct TappedStatement {
    pub session_id: u32,
    pub database: String,
    /// The start of the statement.
    pub text: String,
    /// 0 if the response did not start with an error.
    pub error: u16,
}

#[derive(Debug, Default)]
pub(super) struct StatementTap {
    /// `None` before the server's greeting.
    session_id: Option<u32>,
    /// `None` before the client's login.
    database: Option<String>,
    request: Vec<u8>,
}

impl StatementTap {
    pub fn on_request(&mut self, bytes: &[u8]) {
        self.request.extend(bytes.iter().take(MAX_CAPTURED_BYTES - self.request.len()));
    }

    /// Returns the statement that `bytes` start to answer.
    pub fn on_response(&mut self, bytes: &[u8]) -> Option<TappedStatement> {
        let payload = bytes.get(HEADER_BYTES..).unwrap_or_default();
        // The greeting has the session's ID after the server's version.
        let greeted = || Some(u32::from_le_bytes(*after_text(payload)?.first_chunk()?));
        self.session_id.get_or_insert_with(|| greeted().unwrap_or_default());
        self.finish_request(match payload {
            [ERROR_PACKET, low, high, ..] => u16::from_le_bytes([*low, *high]),
            _ => 0,
        })
    }

    pub fn on_close(&mut self) -> Option<TappedStatement> {
        self.finish_request(CR_SERVER_LOST)
    }

    fn finish_request(&mut self, error: u16) -> Option<TappedStatement> {
        let request = std::mem::take(&mut self.request);
        let ([.., sequence], payload) = request.split_first_chunk::<HEADER_BYTES>()?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        match (sequence, payload, &self.database) {
            (_, _, None) => self.database = Some(text(database_of_login(payload).unwrap_or_default())),
            (0, [COM_INIT_DB, name @ ..], _) if error == 0 => self.database = Some(text(name)),
            (0, [COM_QUERY, statement @ ..], Some(database)) => {
                let (session_id, database) = (self.session_id?, database.clone());
                return Some(TappedStatement { session_id, database, text: text(statement), error });
            }
            _ => {}
        }
        None
    }
}

fn after_text(bytes: &[u8]) -> Option<&[u8]> {
    bytes.splitn(2, |byte| *byte == 0).nth(1)
}

/// The login has 32 bytes of flags, the user, the length and the bytes of its proof, and perhaps the database.
fn database_of_login(payload: &[u8]) -> Option<&[u8]> {
    const CLIENT_CONNECT_WITH_DB: u8 = 8;
    let (proof_length, rest) = after_text(payload.get(32..)?)?.split_first()?;
    let database = rest.get(usize::from(*proof_length)..)?.split(|byte| *byte == 0).next();
    if payload.first()? & CLIENT_CONNECT_WITH_DB == 0 { None } else { database }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statements_are_found_in_any_pieces_but_not_in_a_loaded_file() {
        let mut tap = StatementTap::default();
        let mut exchange = |pieces: &[&[u8]], response: &[u8]| {
            pieces.iter().for_each(|piece| tap.on_request(piece));
            tap.on_response(response).map(|it| (it.session_id, it.database, it.text, it.error))
        };
        let ok = b"\x07\0\0\x01\0";
        assert_eq!(exchange(&[], b"\x20\0\0\0\x0a10.11\0\x2a\0\0\0"), None);
        assert_eq!(exchange(&[b"\x30\0\0\x01\x08", &[0; 31], b"vcap\0\0shop\0"], ok), None);
        let denied = exchange(&[b"\x07\0", b"\0\0\x03DR", b"OP x"], b"\x09\0\0\x01\xff\x28\x04");
        assert_eq!(denied, Some((42, "shop".into(), "DROP x".into(), 1064)));
        assert_eq!(exchange(&[b"\x02\0\0\x02\x03a", b"\x02\0\0\0\x03b"], ok), None);
        assert_eq!(exchange(&[b"\x04\0\0\0\x02crm"], ok), None);
        assert_eq!(exchange(&[b"\x05\0\0\0\x03DO 1"], ok), Some((42, "crm".into(), "DO 1".into(), 0)));
    }
}
