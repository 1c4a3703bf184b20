//! A structure-aware mutator. libFuzzer's byte mutations usually produce invalid JSON, which never reaches the code
//! behind the parser, so half of the mutations here change JSON values or whole lines instead.

use libfuzzer_sys::fuzzer_mutate;
use serde_json::{Map, Value, json};

/// A xorshift generator. libFuzzer requires the same mutation for the same seed.
struct Rng(u64);

impl Rng {
    fn below(&mut self, bound: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        usize::try_from(self.0 >> 11).unwrap_or_default() % bound.max(1)
    }
}

/// Mutates the first `size` bytes of `data` in place and returns the new size. The kind is kept in 49 of 50 calls, and
/// is otherwise drawn from `kinds`.
pub fn mutate(data: &mut [u8], size: usize, max_size: usize, seed: u32, kinds: &[&str]) -> usize {
    let mut rng = Rng((u64::from(seed) << 20) | 0x9e37_79b9);
    let input = data.get(..size).unwrap_or_default();
    let (kind, content) = crate::split_input(input).unwrap_or(("", input));
    let current_kind = kinds.iter().find(|k| **k == kind).filter(|_| rng.below(50) > 0).copied();
    let kind = current_kind.unwrap_or_else(|| kinds[rng.below(kinds.len())]).as_bytes().to_owned();
    let max_len = max_size.saturating_sub(kind.len() + 1);
    let mut mutated = mutate_content(&mut rng, content, max_len);
    mutated.truncate(max_len);
    let new = [&kind[..], b"\n", &mutated].concat();
    match data.get_mut(..new.len()) {
        Some(target) => target.copy_from_slice(&new),
        None => return size,
    }
    new.len()
}

fn mutate_content(rng: &mut Rng, content: &[u8], max_len: usize) -> Vec<u8> {
    if rng.below(2) == 0 {
        return mutate_bytes(content, max_len);
    }
    if let Ok(mut tree) = serde_json::from_slice::<Value>(content) {
        for _ in 0..=rng.below(3) {
            mutate_json(rng, &mut tree);
        }
        let serialized = serde_json::to_vec(&tree).unwrap_or_default();
        return if serialized.len() <= max_len { serialized } else { content.to_owned() };
    }
    mutate_lines(rng, content, max_len)
}

/// Applies libFuzzer's built-in mutator, which uses the dictionary.
fn mutate_bytes(content: &[u8], max_len: usize) -> Vec<u8> {
    let mut buffer = content.to_owned();
    buffer.resize(max_len.max(content.len()).max(1), 0);
    let size = fuzzer_mutate(&mut buffer, content.len(), max_len.max(1));
    buffer.truncate(size);
    buffer
}

/// Deletes, duplicates, swaps or mutates a line.
fn mutate_lines(rng: &mut Rng, content: &[u8], max_len: usize) -> Vec<u8> {
    let mut lines: Vec<Vec<u8>> = content.split(|b| *b == b'\n').map(<[u8]>::to_owned).collect();
    let (index, other) = (rng.below(lines.len()), rng.below(lines.len()));
    match rng.below(5) {
        0 => drop(lines.remove(index)),
        1 => lines.insert(other, lines[index].clone()),
        2 => lines.swap(index, other),
        3 => lines[index] = mutate_bytes(&lines[index], 400.min(max_len)),
        _ => match serde_json::from_slice::<Value>(&lines[index]) {
            Ok(mut tree) => {
                mutate_json(rng, &mut tree);
                lines[index] = serde_json::to_vec(&tree).unwrap_or_default();
            }
            Err(_) => lines[index] = mutate_bytes(&lines[index], 400.min(max_len)),
        },
    }
    lines.join(&b'\n')
}

/// Mutates one randomly chosen value in a JSON tree.
fn mutate_json(rng: &mut Rng, tree: &mut Value) {
    let mut paths = Vec::new();
    collect_pointers(tree, String::new(), &mut paths);
    let copied = tree.pointer(&paths[rng.below(paths.len())]).cloned().unwrap_or_default();
    let Some(target) = tree.pointer_mut(&paths[rng.below(paths.len())]) else { return };
    match rng.below(6) {
        // A value copied from elsewhere in the tree is more likely to be well-formed than a generated one.
        0 | 1 => *target = copied,
        2 => *target = boundary_value(rng),
        3 => match target {
            Value::String(text) => {
                *text = String::from_utf8_lossy(&mutate_bytes(text.as_bytes(), 300)).into_owned();
            }
            Value::Number(number) => {
                let current = number.as_u64().unwrap_or_default();
                *target = json!(if rng.below(2) == 0 { current.wrapping_sub(1) } else { current.wrapping_add(1) });
            }
            Value::Bool(flag) => *flag = !*flag,
            other => *other = boundary_value(rng),
        },
        4 => remove_element(rng, target),
        _ => add_element(rng, target, copied),
    }
}

fn remove_element(rng: &mut Rng, target: &mut Value) {
    match target {
        Value::Array(items) if !items.is_empty() => drop(items.remove(rng.below(items.len()))),
        Value::Object(fields) if !fields.is_empty() => {
            let name = fields.keys().nth(rng.below(fields.len())).cloned().unwrap_or_default();
            fields.remove(&name);
        }
        other => *other = Value::Null,
    }
}

fn add_element(rng: &mut Rng, target: &mut Value, value: Value) {
    match target {
        Value::Array(items) if items.len() < 40 => {
            let duplicate = items.get(rng.below(items.len())).cloned().unwrap_or(value);
            items.push(duplicate);
        }
        Value::Object(fields) => drop(fields.insert(format!("k{}", rng.below(9)), value)),
        other => *other = value,
    }
}

/// Returns a random extreme or unusual JSON value.
fn boundary_value(rng: &mut Rng) -> Value {
    let values = [
        Value::Null,
        json!(0),
        json!(1),
        json!(-1),
        json!(u64::MAX),
        json!(i64::MAX),
        json!(i64::MIN),
        json!(u32::MAX),
        json!(i32::MIN),
        json!(1e308),
        json!(0.1),
        json!(true),
        json!(""),
        json!("\u{0}\u{1b}[31m\n\u{feff}\u{202e}é"),
        json!("00000000-0000-0000-0000-000000000000"),
        json!("746e46f3-8f76-11e7-9c1c-a220eabab4ba:18446744073709551615"),
        json!("1970-01-01T00:00:00Z"),
        json!("9999-12-31 23:59:59"),
        json!("18446744073709551615s"),
        json!("mysql/0"),
        json!("x".repeat(5000)),
        json!([]),
        Value::Object(Map::new()),
    ];
    values[rng.below(values.len())].clone()
}

fn collect_pointers(tree: &Value, pointer: String, pointers: &mut Vec<String>) {
    match tree {
        Value::Array(items) => {
            items
                .iter()
                .enumerate()
                .for_each(|(index, inner)| collect_pointers(inner, format!("{pointer}/{index}"), pointers));
        }
        Value::Object(fields) => fields.iter().for_each(|(name, inner)| {
            collect_pointers(inner, format!("{pointer}/{}", name.replace('~', "~0").replace('/', "~1")), pointers);
        }),
        _ => {}
    }
    pointers.push(pointer);
}
