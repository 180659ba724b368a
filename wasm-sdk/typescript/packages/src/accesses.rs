//! Rewrites each of a package's memory accesses to go to its window: the block of the engine's heap that serves as the package's memory.
//!
//! The bounds check has no branch: a pointer outside the window is replaced by an address that no memory has, so the access traps. The
//! check is then a pure expression, which the node's compiler computes once for all accesses through the same pointer.

use wasm_encoder::{BlockType, Encode, Function, InstructionSink, ValType};
use wasmparser::BinaryReader;

use crate::SLACK_BYTES;
use crate::rewrite::Added;

/// The address that replaces an out-of-bounds pointer, so that the access traps. It is past the end of any match's memory, and more than
/// `SLACK_BYTES` before the end of the address space.
const NOWHERE: i32 = -(1 << 16);

/// The size of the widest memory access, that of a `v128`.
const VECTOR_BYTES: u32 = 16;

/// The scratch locals that are added to each function: one for a pointer, and then one of each type for the value being stored.
pub(crate) const SPARE: [ValType; 6] = [
    ValType::I32,
    ValType::I32,
    ValType::I64,
    ValType::F32,
    ValType::F64,
    ValType::V128,
];

/// A load or a store.
struct Access {
    opcode_bytes: usize,
    /// The type of the value operand above the pointer on the stack. `None` if the instruction takes only the pointer.
    value: Option<ValType>,
}

/// Decodes an instruction as a load or a store, or returns `None`. It knows the opcodes of WebAssembly 2.0, which `survey.rs` allows.
fn access(instruction: &[u8]) -> wasmparser::Result<Option<Access>> {
    const VECTORS: u8 = 0xfd;
    let mut reader = BinaryReader::new(instruction, 0);
    let value = match reader.read_u8()? {
        0x28..=0x35 => None,
        0x36 | 0x3a | 0x3b => Some(ValType::I32),
        0x37 | 0x3c..=0x3e => Some(ValType::I64),
        0x38 => Some(ValType::F32),
        0x39 => Some(ValType::F64),
        VECTORS => match reader.read_var_u32()? {
            0..=10 | 92 | 93 => None,
            // `v128.store`, and the loads and stores of one lane.
            11 | 84..=91 => Some(ValType::V128),
            _ => return Ok(None),
        },
        _ => return Ok(None),
    };
    let opcode_bytes = reader.current_position();
    Ok(Some(Access { opcode_bytes, value }))
}

/// The rewritten code of one function, while it is being written.
pub(crate) struct Accesses {
    pub(crate) bytes: Vec<u8>,
    /// The index of the first of the [`SPARE`] locals, which holds the pointer.
    pub(crate) pointer: u32,
    pub(crate) added: Added,
}

impl Accesses {
    pub(crate) fn copy_or_translate(&mut self, instruction: &[u8]) -> wasmparser::Result<()> {
        let Some(Access { opcode_bytes, value }) = access(instruction)? else {
            self.bytes.extend_from_slice(instruction);
            return Ok(());
        };
        let (opcode, immediates) = instruction.split_at(opcode_bytes);
        let mut reader = BinaryReader::new(immediates, 0);
        let (alignment, offset) = (reader.read_var_u32()?, reader.read_var_u32()?);
        let spare = |ty| self.pointer + SPARE.iter().rposition(|spare| *spare == ty).unwrap_or_default() as u32;
        let kept = value.map(spare);
        if let Some(local) = kept {
            InstructionSink::new(&mut self.bytes).local_set(local);
        }
        let offset = self.translate(offset);
        if let Some(local) = kept {
            InstructionSink::new(&mut self.bytes).local_get(local);
        }
        self.bytes.extend_from_slice(opcode);
        alignment.encode(&mut self.bytes);
        offset.encode(&mut self.bytes);
        // The lane, if it has one.
        self.bytes.extend_from_slice(&immediates[reader.current_position()..]);
        Ok(())
    }

    /// Emits code that replaces the package's pointer on the stack with a bounds-checked address in the engine's memory. Returns the offset
    /// that the access still has to add.
    fn translate(&mut self, offset: u32) -> u32 {
        let (mut code, Added { base, size, .. }) = (InstructionSink::new(&mut self.bytes), self.added);
        code.local_tee(self.pointer).global_get(base).i32_add();
        if offset <= SLACK_BYTES - VECTOR_BYTES {
            code.i32_const(NOWHERE);
            code.local_get(self.pointer).global_get(size).i32_lt_u().select();
            return offset;
        }
        code.i32_const(offset as i32).i32_add().i32_const(NOWHERE);
        code.local_get(self.pointer).i64_extend_i32_u();
        code.i64_const(offset.into()).i64_add();
        code.global_get(size).i64_extend_i32_u().i64_lt_u().select();
        0
    }
}

/// `TO`, `FROM` and `LEN` are the parameter indices of the functions that replace `memory.copy` and `memory.fill`.
const TO: u32 = 0;
const FROM: u32 = 1;
const LEN: u32 = 2;

/// Emits code that pushes the engine's address of the range that begins at the parameter `start`, or traps if the range is out of bounds.
fn range(code: &mut InstructionSink<'_>, start: u32, added: Added) {
    code.local_get(start).i64_extend_i32_u();
    code.local_get(LEN).i64_extend_i32_u().i64_add();
    code.global_get(added.size).i64_extend_i32_u().i64_gt_u();
    // The trap is that of an access.
    code.if_(BlockType::Empty).i32_const(NOWHERE);
    code.i32_load(crate::crossing::slot(0)).drop().unreachable().end();
    code.local_get(start).global_get(added.base).i32_add();
}

pub(crate) fn copy(added: Added) -> Function {
    let mut function = Function::new([]);
    let mut code = function.instructions();
    range(&mut code, TO, added);
    range(&mut code, FROM, added);
    code.local_get(LEN).memory_copy(0, 0).end();
    function
}

pub(crate) fn fill(added: Added) -> Function {
    let mut function = Function::new([]);
    let mut code = function.instructions();
    range(&mut code, TO, added);
    code.local_get(FROM).local_get(LEN).memory_fill(0).end();
    function
}
