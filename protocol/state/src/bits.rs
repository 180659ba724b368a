//! Reads and writes bit streams, least significant bit first, with the variable-length codes used in state updates and frames.

use std::ops::Range;

/// The bit widths of the variable-length number code, selected by a prefix of one bits. On moving entities, `[0, 3, 6, …]` took 4 % more
/// space, and `[0, 4, 9, …]` 15 % more.
const WIDTHS: [u32; 7] = [0, 2, 5, 9, 13, 18, 32];

/// Maps a number's bit length to the index of the smallest entry of [`WIDTHS`] that holds it.
const CLASSES: [u8; 33] = {
    let (mut classes, mut bits, mut class) = ([0; 33], 0, 0);
    while bits < 33 {
        if bits > WIDTHS[class] as usize {
            class += 1;
        }
        classes[bits] = class as u8;
        bits += 1;
    }
    classes
};

/// The most bits that are read or written at once. This many fit into a 64-bit word at any bit offset within a byte.
const CHUNK: usize = 56;

/// The error for bytes that are not a valid state update, snapshot or frame, or that do not match the state they are applied to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("synced state does not decode: {0}")]
pub struct Damaged(pub &'static str);

const CUT_OFF: Damaged = Damaged("it is cut off");

#[derive(Debug, Clone, Default)]
pub(crate) struct Writer {
    bytes: Vec<u8>,
    /// Buffered bits that do not fill a 64-bit word yet. `used` is their number.
    pending: u64,
    used: u32,
}

impl Writer {
    pub(crate) fn with_capacity(bytes: usize) -> Writer {
        Writer {
            bytes: Vec::with_capacity(bytes),
            ..Writer::default()
        }
    }

    pub(crate) fn clear(&mut self) {
        self.bytes.clear();
        (self.pending, self.used) = (0, 0);
    }

    /// Returns the number of bits written so far.
    pub(crate) fn len(&self) -> usize {
        self.bytes.len() * 8 + self.used as usize
    }

    /// Appends the low `width` bits of `value`, at most [`CHUNK`]. All higher bits of `value` must be zero.
    #[inline]
    pub(crate) fn put(&mut self, value: u64, width: u32) {
        self.pending |= value << self.used;
        self.used += width;
        if self.used >= 64 {
            self.bytes.extend_from_slice(&self.pending.to_le_bytes());
            self.used -= 64;
            self.pending = value >> (width - self.used);
        }
    }

    #[inline]
    pub(crate) fn bit(&mut self, bit: bool) {
        self.put(bit.into(), 1);
    }

    pub(crate) fn byte(&mut self, byte: u8) {
        self.put(byte.into(), 8);
    }

    pub(crate) fn varint(&mut self, mut value: u64) {
        while value > 0x7f {
            self.byte(value as u8 | 0x80);
            value >>= 7;
        }
        self.byte(value as u8);
    }

    /// Writes `count`, which must be below 2^27, as an exp-Golomb code.
    #[inline]
    pub(crate) fn count(&mut self, count: usize) {
        let value = count as u64 + 1;
        let zeros = value.ilog2();
        self.put((((value ^ (1 << zeros)) << 1) | 1) << zeros, 2 * zeros + 1);
    }

    #[inline]
    pub(crate) fn number(&mut self, number: i32) {
        let zigzag = ((number << 1) ^ (number >> 31)) as u32;
        let class = u32::from(CLASSES[(32 - zigzag.leading_zeros()) as usize]);
        let prefix = (class + 1).min(6);
        self.put(
            (u64::from(zigzag) << prefix) | ((1 << class) - 1),
            prefix + WIDTHS[class as usize],
        );
    }

    pub(crate) fn blob(&mut self, blob: &[u8]) {
        self.count(blob.len());
        self.copy(blob, 0..blob.len() * 8);
    }

    /// Appends a range of bits of these bytes.
    #[inline]
    pub(crate) fn copy(&mut self, bytes: &[u8], bits: Range<usize>) {
        let mut at = bits.start;
        while at < bits.end {
            let width = (bits.end - at).min(CHUNK);
            self.put(peek(bytes, at) & ((1 << width) - 1), width as u32);
            at += width;
        }
    }

    /// Pads the output to a whole number of bytes, and returns it.
    pub(crate) fn finish(&mut self) -> &[u8] {
        let rest = self.pending.to_le_bytes();
        self.bytes.extend_from_slice(&rest[..self.used.div_ceil(8) as usize]);
        (self.pending, self.used) = (0, 0);
        &self.bytes
    }

    pub(crate) fn into_bytes(mut self) -> Vec<u8> {
        self.finish();
        self.bytes
    }
}

/// Returns at least [`CHUNK`] bits starting at the bit position `at`, padded with zeros past the end of `bytes`.
#[inline]
fn peek(bytes: &[u8], at: usize) -> u64 {
    let rest = bytes.get(at / 8..).unwrap_or_default();
    let word = rest.first_chunk().copied().unwrap_or_else(|| {
        let mut padded = [0; 8];
        padded[..rest.len()].copy_from_slice(rest);
        padded
    });
    u64::from_le_bytes(word) >> (at % 8)
}

pub(crate) struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, at: 0 }
    }

    /// The number of bits read.
    pub(crate) fn at(&self) -> usize {
        self.at
    }

    /// The bytes that were not read yet.
    pub(crate) fn rest(&self) -> &'a [u8] {
        &self.bytes[self.at.div_ceil(8)..]
    }

    #[inline]
    fn skip(&mut self, width: usize) -> Result<(), Damaged> {
        if self.at + width > self.bytes.len() * 8 {
            return Err(CUT_OFF);
        }
        self.at += width;
        Ok(())
    }

    #[inline]
    pub(crate) fn bit(&mut self) -> Result<bool, Damaged> {
        let bits = peek(self.bytes, self.at);
        self.skip(1).map(|()| bits & 1 == 1)
    }

    pub(crate) fn byte(&mut self) -> Result<u8, Damaged> {
        let bits = peek(self.bytes, self.at);
        self.skip(8).map(|()| bits as u8)
    }

    /// Reads up to [`CHUNK`] bits.
    pub(crate) fn take(&mut self, width: usize) -> Result<u64, Damaged> {
        let bits = peek(self.bytes, self.at);
        self.skip(width).map(|()| bits & ((1 << width) - 1))
    }

    /// A varint of up to 63 bits, so that the sum of two does not overflow.
    pub(crate) fn varint(&mut self) -> Result<u64, Damaged> {
        let mut value = 0;
        for shift in (0..63).step_by(7) {
            let byte = self.byte()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(value);
            }
        }
        Err(Damaged("a number is too long"))
    }

    #[inline]
    pub(crate) fn count(&mut self) -> Result<usize, Damaged> {
        let bits = peek(self.bytes, self.at);
        let zeros = bits.trailing_zeros() as usize;
        if zeros > 27 {
            return Err(Damaged("a count is too large"));
        }
        self.skip(2 * zeros + 1)?;
        Ok(((1 << zeros) | ((bits >> (zeros + 1)) as usize & ((1 << zeros) - 1))) - 1)
    }

    #[inline]
    pub(crate) fn number(&mut self) -> Result<i32, Damaged> {
        let bits = peek(self.bytes, self.at);
        let class = bits.trailing_ones().min(6);
        let (prefix, width) = ((class + 1).min(6), WIDTHS[class as usize]);
        self.skip((prefix + width) as usize)?;
        let zigzag = ((bits >> prefix) & ((1 << width) - 1)) as u32;
        Ok((zigzag >> 1) as i32 ^ -((zigzag & 1) as i32))
    }

    pub(crate) fn blob(&mut self) -> Result<Vec<u8>, Damaged> {
        let len = self.count()?;
        let start = self.at;
        self.skip(len * 8)?;
        Ok((0..len).map(|byte| peek(self.bytes, start + byte * 8) as u8).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_width_of_every_code_comes_back_at_every_offset() {
        let edges = (0..32).flat_map(|bit| [-1, 0, 1].map(|by| (1i32 << bit).wrapping_add(by)));
        let numbers: Vec<i32> = edges.flat_map(|number| [number, number.wrapping_neg()]).collect();
        for offset in 0..64 {
            let mut out = Writer::default();
            (0..offset).for_each(|_| out.bit(true));
            for number in &numbers {
                out.number(*number);
                out.count(number.unsigned_abs() as usize >> 5);
                out.varint(u64::from(number.unsigned_abs()) << 21);
                out.blob(&number.to_le_bytes().repeat(offset % 5));
            }
            let len = out.len();
            let mut copy = Writer::default();
            copy.copy(out.finish(), offset..len);
            let mut read = Reader::new(copy.finish());
            for number in &numbers {
                assert_eq!(read.number(), Ok(*number));
                assert_eq!(read.count(), Ok(number.unsigned_abs() as usize >> 5));
                assert_eq!(read.varint(), Ok(u64::from(number.unsigned_abs()) << 21));
                assert_eq!(read.blob(), Ok(number.to_le_bytes().repeat(offset % 5)));
            }
            assert_eq!(read.at(), len - offset);
            assert_eq!(read.byte(), Err(CUT_OFF));
        }
    }

    #[test]
    fn the_codes_are_those_of_the_reference() {
        let bits = |write: fn(&mut Writer)| {
            let mut out = Writer::default();
            write(&mut out);
            let len = out.len();
            let bytes = out.finish();
            String::from_iter((0..len).map(|at| char::from(b'0' + (peek(bytes, at) & 1) as u8)))
        };
        assert_eq!(bits(|out| out.count(0)), "1");
        assert_eq!(bits(|out| out.count(4)), "00110");
        assert_eq!(bits(|out| out.number(0)), "0");
        assert_eq!(bits(|out| out.number(-1)), "1010");
        assert_eq!(bits(|out| out.number(2)), "11000100");
        assert_eq!(bits(|out| out.number(i32::MIN)), "1".repeat(38));
    }
}
