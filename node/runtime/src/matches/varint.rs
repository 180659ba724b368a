//! Numbers and byte strings in the compact encodings of journals and rings.

use bytes::Bytes;

/// Encodes a number as a varint: seven bits a byte, the lowest first.
pub(super) fn put_number(out: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

#[derive(Debug, Clone)]
pub(super) struct Reader {
    pub(super) bytes: Bytes,
    pub(super) at: usize,
}

impl Reader {
    pub(super) fn byte(&mut self) -> Result<u8, &'static str> {
        let byte = self.bytes.get(self.at).copied().ok_or("it is cut off")?;
        self.at += 1;
        Ok(byte)
    }

    /// The next bytes, without copying them.
    pub(super) fn take(&mut self, len: usize) -> Result<Bytes, &'static str> {
        if len > self.bytes.len() - self.at {
            return Err("it is cut off");
        }
        let taken = self.bytes.slice(self.at..self.at + len);
        self.at += len;
        Ok(taken)
    }

    /// A length, and that many bytes.
    pub(super) fn counted(&mut self) -> Result<Bytes, &'static str> {
        let len = self.small()?;
        self.take(len as usize)
    }

    pub(super) fn number_up_to(&mut self, max: u64) -> Result<u64, &'static str> {
        let mut number = 0_u64;
        for shift in (0..64).step_by(7) {
            let byte = self.byte()?;
            let bits = u64::from(byte & 0x7f);
            if bits << shift >> shift != bits {
                return Err("a number that is too large");
            }
            number |= bits << shift;
            if byte & 0x80 == 0 {
                return if number <= max {
                    Ok(number)
                } else {
                    Err("a number that is too large")
                };
            }
        }
        Err("a number that does not end")
    }

    pub(super) fn small(&mut self) -> Result<u32, &'static str> {
        Ok(self.number_up_to(u64::from(u32::MAX))? as u32)
    }
}
