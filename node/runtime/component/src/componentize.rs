//! Wraps a core WebAssembly module, as a compiler produces it, into a component, which is what a node runs. This file does
//! not check what the component imports and does not run it; `wasm` does. The same input gives the same output, byte
//! for byte.

use std::borrow::Cow;

use wasmparser::{Parser, Payload};
use wit_component::{ComponentEncoder, StringEncoding};
use wit_parser::Resolve;

/// Why no component was made. Nothing was written.
#[derive(Debug, thiserror::Error)]
pub enum ComponentError {
    #[error("this is not WebAssembly")]
    NotWasm,
    #[error("this is a component already")]
    AlreadyComponent,
    /// The module is not match logic: it has neither the custom section in which bindings embed the WIT contract, nor the export
    /// `describe`.
    #[error(
        "the module does not speak the match contract: in Rust, is `rookery_sdk::export!(..)` missing? In other languages, is \
         `{FIRST_EXPORT}` exported?"
    )]
    NoContract,
    #[error("the module cannot become a component: {reason}")]
    Refused { reason: String },
}

/// The first eight bytes of a core module: magic number, version 1, layer 0.
const CORE_MODULE: &[u8] = b"\0asm\x01\0\0\0";
/// The prefix of the custom sections in which `wit-bindgen` embeds the contract. The name of the world may follow it.
const CONTRACT_SECTION: &str = "component-type";
/// The export that identifies a module as match logic when it has no embedded WIT contract, as the canonical ABI spells it.
const FIRST_EXPORT: &str = "describe";
const CONTRACT: &str = include_str!("../../../../wasm-sdk/wit/match.wit");
const STATE: &str = include_str!("../../../../wasm-sdk/wit/state.wit");
const BACKEND: &str = include_str!("../../../../wasm-sdk/wit/backend.wit");
/// The WIT world with everything that a module may import. A module's component imports only what it uses.
const WORLD: &str = "package rookery:module;
    world module {
        include rookery:game/match-logic@1.0.0; include rookery:state/synced@1.0.0; include rookery:backend/backed@1.0.0;
    }";

/// Wraps a core module into a component. A module that was built with the SDK has the contract embedded. A module in C
/// or AssemblyScript has only the names of the canonical ABI, so the contract is embedded here.
pub fn componentize(core_module: &[u8]) -> Result<Vec<u8>, ComponentError> {
    componentize_with(core_module, &[])
}

/// Wraps a core module as [`componentize`] does, but takes some of its imports from other core modules, each with the name of the interface
/// that it stands in for. The component does not import these interfaces.
pub(crate) fn componentize_with(core_module: &[u8], stand_ins: &[(&str, &[u8])]) -> Result<Vec<u8>, ComponentError> {
    if !core_module.starts_with(b"\0asm") {
        return Err(ComponentError::NotWasm);
    }
    if !core_module.starts_with(CORE_MODULE) {
        return Err(ComponentError::AlreadyComponent);
    }
    let refused = |error: &dyn std::fmt::Display| ComponentError::Refused {
        reason: format!("{error:#}"),
    };
    let mut core_module = Cow::Borrowed(core_module);
    match find_contract(&core_module).map_err(|error| refused(&error))? {
        Contract::Embedded => {}
        Contract::ByExportName => {
            embed_contract(core_module.to_mut()).map_err(|reason| ComponentError::Refused { reason })?
        }
        Contract::Missing => return Err(ComponentError::NoContract),
    }
    let mut encoder = ComponentEncoder::default();
    encoder
        .validate(true)
        .module(&core_module)
        .map_err(|error| refused(&error))?;
    for (interface, module) in stand_ins {
        encoder.adapter(interface, module).map_err(|error| refused(&error))?;
    }
    encoder.encode().map_err(|error| refused(&error))
}

/// How a core module shows that it implements the match's WIT contract, if it does.
enum Contract {
    Embedded,
    ByExportName,
    Missing,
}

fn find_contract(core_module: &[u8]) -> Result<Contract, wasmparser::BinaryReaderError> {
    let mut contract = Contract::Missing;
    for payload in Parser::new(0).parse_all(core_module) {
        match payload? {
            Payload::CustomSection(section) if section.name().starts_with(CONTRACT_SECTION) => {
                return Ok(Contract::Embedded);
            }
            Payload::ExportSection(exports) => {
                for export in exports {
                    if export?.name == FIRST_EXPORT {
                        contract = Contract::ByExportName;
                    }
                }
            }
            _ => {}
        }
    }
    Ok(contract)
}

fn embed_contract(core_module: &mut Vec<u8>) -> Result<(), String> {
    let mut resolve = Resolve::default();
    let package = resolve
        .push_str("match.wit", CONTRACT)
        .and_then(|_| resolve.push_str("state.wit", STATE))
        .and_then(|_| resolve.push_str("backend.wit", BACKEND))
        .and_then(|_| resolve.push_str("module.wit", WORLD))
        .map_err(|error| format!("{error:#}"))?;
    let world = resolve
        .select_world(&[package], None)
        .map_err(|error| format!("{error:#}"))?;
    wit_component::embed_component_metadata(core_module, &resolve, world, StringEncoding::UTF8, false)
        .map_err(|error| format!("{error:#}"))
}

#[cfg(test)]
mod tests;
