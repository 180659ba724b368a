//! The input of the engine, which `engine/sources.c` reads in place.
//!
//! Numbers have 32 bits, low byte first. First comes the number of modules, then for each the offset of its name, offset and length of its
//! code, and offset and number of its places. Texts end with a zero, and everything begins at a multiple of four.

use crate::graph::{BUILT_IN, Project, Target, quoted};
use crate::strip::Stripped;
use crate::{SDK, ScriptError};

const PACKAGES: [(&str, &str); 2] = [("rookery", "refusal.ts"), ("rookery/testing", "testing.ts")];

impl Project {
    /// The bundle of the match logic in this file.
    pub fn match_logic(&mut self, file: &str) -> Result<Vec<u8>, ScriptError> {
        let entry = format!(
            r#"import {{ engine }} from "./host.ts"; import {{ Runner }} from "./runner.ts"; import * as script from {};
            export default () => new Runner(script.default, engine.host);"#,
            quoted(file)
        );
        self.bundle(&entry, &PACKAGES[..1])
    }

    /// A bundle whose evaluation runs the tests in these files, logs their results, and fails unless they pass.
    pub fn tests(&mut self, files: &[String]) -> Result<Vec<u8>, ScriptError> {
        let imports: String = files.iter().map(|file| format!("import {};", quoted(file))).collect();
        self.bundle(
            &format!(r#"export {{ runTests as default }} from "./testing.ts"; {imports}"#),
            &PACKAGES,
        )
    }

    fn bundle(&mut self, entry: &str, packages: &[(&str, &str)]) -> Result<Vec<u8>, ScriptError> {
        let mut modules = self.modules(&Target {
            built_in: [&[("entry.js", entry)], SDK].concat(),
            entries: 1,
            packages,
            specifier: str::to_owned,
        })?;
        for (name, module) in modules.iter_mut().filter(|(name, _)| !name.starts_with(BUILT_IN)) {
            module.code += &crate::constants::declaration(&quoted(name), &module.code);
        }
        Ok(encode(&modules))
    }
}

fn encode(modules: &[(String, Stripped)]) -> Vec<u8> {
    let (mut head, mut body) = (vec![modules.len()], Vec::new());
    let mut append = |bytes: &[u8]| {
        let offset = 4 * (1 + 5 * modules.len()) + body.len();
        body.extend_from_slice(bytes);
        body.resize((body.len() + 1).next_multiple_of(4), 0);
        offset
    };
    for (name, Stripped { code, places, .. }) in modules {
        // Authors are not shown the SDK's frames.
        let places = if name.starts_with(BUILT_IN) { &[][..] } else { places };
        let bytes: Vec<u8> = places
            .as_flattened()
            .iter()
            .flat_map(|number| number.to_le_bytes())
            .collect();
        head.extend([
            append(name.as_bytes()),
            append(code.as_bytes()),
            code.len(),
            append(&bytes),
            places.len(),
        ]);
    }
    head.into_iter()
        .flat_map(|number| (number as u32).to_le_bytes())
        .chain(body)
        .collect()
}
