//! The stored form of a sleeping match that needs no memory snapshot. One zstd frame holds the length of its saved state, the state, and
//! its `HostPart` (seats, timers and the like).

use std::io::{self, ErrorKind};

use bytes::Bytes;
use zstd::bulk::{Compressor, Decompressor};

/// The zstd dictionary: the field names and usual values of a `HostPart`, which make up half of a small game's data. It is part of the
/// stored format: never change it.
const DICTIONARY: &[u8] = b"\
    {\"rookery.fields\":1,\"timeouts\":1,\"fields\":[\"tree\",\"\x01\xde\x00\x1b\xa5start\xde\x00\x13\xa8match_id\
    \xa0\xa6module\xa0\xa6digest\xa0\xa5codec\xa4json\xaadurability\xa6stored\xa7tick_hz\x00\xabmin_players\x02\xabm\
    ax_players\x04\xaemax_spectators\x00\xa8grace_ms\xce\x0fs\x14\x00\xaaquick_play\xc3\xa6listed\xc3\xa4name\xc0\
    \xa6params\xc4\x00\xa4seed\x00\xa6limits\xde\x00\x12\xabcall_cpu_us\xce\x00\x03\xd0\x90\xacstate_cpu_us\xce\x00\
    \x1e\x84\x80\xaacpu_max_us\xce\x00LK@\xacmemory_bytes\xce\x04\x00\x00\x00\xaetable_elements\xce\x00\x01\x86\xa0\
    \xa9instances@\xaahost_calls\xcd'\x10\xa9bytes_out\xce\x00\x10\x00\x00\xaasave_bytes\xce\x01\x00\x00\x00\xa9log_\
    linesd\xaepublished_keys\xcd\x04\x00\xafpublished_bytes\xce\x00\x10\x00\x00\xa6outbox\xcd\x01\x00\xacoutbox_byte\
    s\xce\x00@\x00\x00\xa6timers\xcd\x04\x00\xa9traps_max2\xaftraps_window_ms\xcd\xea`\xb0wasm_stack_bytes\xce\x00\
    \x08\x00\x00\xa7invited\x90\xadunix_start_ms\x00\xabincarnation\x00\xa8event_no\x11\xa6now_ms\xcd\x01.\xa6random\
    \x81\xa1s\x90\xa7outputs\x13\xa4ring\x92\x13\x90\xa5seats\x81\x01\x89\xa6player\xa0\xa4name\xa6guest-\xa4role\
    \xa6player\xa4team\xc0\xaaattachment\x84\xa6number\x00\xa7session\xa0\xa4node\xa5node-\xaageneration\x00\xa6last\
    _n\x05\xadaway_since_ms\xcc\xff\xaajoined_seq\x03\xacis_unclaimed\xc2\xa9next_seat\x03\xa6timers\x80\xa9publishe\
    d\x92\x90\x80\xa5label\x90\xa8joinable\xc3\xacreservations\x90\xa8backfill\xc0\xa6outbox\x80\xa7pending\x90\xa5i\
    nbox\x80\xa6posted\x80\xa6mailed\x00\xa9finishing\xc0\xabcollections\x90\xa5traps\x80\xaclast_tick_ms\x00\xa5sta\
    te\xc4\x00\xb0tells_rows_apart\xc3\xb1takes_short_forms\xc3\xa3nap\x81\xa8since_ms\xcd\x01.";

const LEVEL: i32 = 3;

/// An upper bound on the unpacked size, above that of any real match. It is needed because a damaged zstd frame may claim any length.
const BYTES_MAX: u64 = 1 << 30;

pub(super) fn pack(state: &[u8], part: &[u8]) -> io::Result<Bytes> {
    let whole = [&(state.len() as u64).to_le_bytes(), state, part].concat();
    let mut compressor = Compressor::with_dictionary(LEVEL, DICTIONARY)?;
    compressor.include_checksum(true)?;
    Ok(compressor.compress(&whole)?.into())
}

/// The uncompressed size of a packed match (saved state and `HostPart` together), as stated by its zstd frame.
pub(super) fn unpacked_bytes(packed: &[u8]) -> io::Result<u64> {
    let stated = zstd::zstd_safe::get_frame_content_size(packed).ok().flatten();
    stated.filter(|bytes| *bytes <= BYTES_MAX).ok_or_else(damaged)
}

/// Decompresses a packed match into its saved state and its encoded `HostPart`.
pub(super) fn unpack(packed: &[u8]) -> io::Result<(Bytes, Bytes)> {
    let capacity = unpacked_bytes(packed)? as usize;
    let whole = Bytes::from(Decompressor::with_dictionary(DICTIONARY)?.decompress(packed, capacity)?);
    let (len, rest) = whole.split_first_chunk().ok_or_else(damaged)?;
    let (state, part) = rest
        .split_at_checked(u64::from_le_bytes(*len) as usize)
        .ok_or_else(damaged)?;
    Ok((whole.slice_ref(state), whole.slice_ref(part)))
}

fn damaged() -> io::Error {
    io::Error::new(ErrorKind::InvalidData, "it is damaged")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_packed_comes_back_and_any_damage_is_refused() {
        let packed = pack(b"state", b"the part").unwrap();
        assert_eq!(unpack(&packed).unwrap(), ("state".into(), "the part".into()));
        for at in 0..packed.len() {
            let mut changed = packed.to_vec();
            changed[at] ^= 1;
            assert!(unpack(&changed).is_err() && unpack(&packed[..at]).is_err(), "{at}");
        }
    }

    #[test]
    fn the_dictionary_is_that_of_the_stored_sleepers() {
        let sum = DICTIONARY
            .iter()
            .fold(0u32, |sum, byte| sum.wrapping_mul(31).wrapping_add((*byte).into()));
        assert_eq!(sum, 438_092_994);
    }
}
