//! The two protobuf field types that etcd's messages use: integers and bytes.

use bytes::{BufMut, BytesMut};

const INTEGER: u64 = 0;
const BYTES: u64 = 2;

/// Encodes numbered fields of bytes, which may be messages themselves.
pub(super) fn message(fields: &[(u64, &[u8])]) -> BytesMut {
    let mut message = BytesMut::new();
    for (number, bytes) in fields {
        put_varint(&mut message, number << 3 | BYTES);
        put_varint(&mut message, bytes.len() as u64);
        message.put_slice(bytes);
    }
    message
}

pub(super) fn put_integer(message: &mut BytesMut, number: u64, value: u64) {
    put_varint(message, number << 3 | INTEGER);
    put_varint(message, value);
}

/// Follows field numbers through nested messages.
pub(super) fn bytes_at<'a>(message: &'a [u8], path: &[u64]) -> Option<&'a [u8]> {
    path.iter().try_fold(message, |message, number| Some(field(message, number << 3 | BYTES)?.1))
}

pub(super) fn integer_at(message: &[u8], path: &[u64]) -> Option<u64> {
    let (number, parents) = path.split_last()?;
    Some(field(bytes_at(message, parents)?, number << 3 | INTEGER)?.0)
}

/// The first field with this tag: its value or length, and its bytes.
fn field(mut message: &[u8], wanted: u64) -> Option<(u64, &[u8])> {
    loop {
        let tag = take_varint(&mut message)?;
        let value = take_varint(&mut message)?;
        let length = match tag & 7 {
            INTEGER => 0,
            BYTES => usize::try_from(value).ok()?,
            _ => return None,
        };
        let bytes = message.split_off(..length)?;
        if tag == wanted {
            return Some((value, bytes));
        }
    }
}

fn put_varint(message: &mut BytesMut, mut value: u64) {
    while value >= 0x80 {
        message.put_u8(0x80 | (value & 0x7f) as u8);
        value >>= 7;
    }
    message.put_u8((value & 0x7f) as u8);
}

fn take_varint(message: &mut &[u8]) -> Option<u64> {
    let last = message.iter().position(|byte| *byte < 0x80)?;
    Some(message.split_off(..=last)?.iter().rfold(0, |value, byte| value << 7 | u64::from(byte & 0x7f)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encodes_protobuf_fields() {
        assert_eq!(&message(&[(1, b"key")])[..], b"\x0a\x03key");
        assert_eq!(&message(&[(2, &[7; 300])])[..4], [0x12, 0xac, 0x02, 7]);
    }

    #[test]
    fn a_nested_integer_of_any_width_is_found_unless_truncated() {
        for value in (0..64).flat_map(|shift| [1 << shift, u64::MAX >> shift]) {
            let mut inner = message(&[(1, &[7; 130])]);
            put_integer(&mut inner, 3, value);
            let outer = message(&[(1, b"header"), (20, &inner)]);
            assert_eq!(integer_at(&outer, &[20, 3]), Some(value));
            assert_eq!(bytes_at(&outer, &[2]), None);
            assert!((0..outer.len()).all(|length| integer_at(&outer[..length], &[20, 3]).is_none()));
        }
    }
}
