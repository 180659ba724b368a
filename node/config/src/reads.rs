//! The configuration keys and checks for public reads: HTTP paths that return a function's result without a sign-in.

use std::time::Duration;

use super::faults::Faults;
use super::setting::section;

const CACHE_MAX: Duration = Duration::from_secs(86_400);

section! {
    /// Paths on which anybody reads the result of a function, without a sign-in.
    ReadsSection {
        .. by_name: PublicRead,
    }
}

section! {
    /// One path, `GET /v1/reads/NAME` on the client listener.
    PublicRead {
        /// The module that has the function. Needed.
        module: Option<String> = None,
        /// Which of the module's `functions` is called. By default the one with the same name as this read.
        function: Option<String> = None,
        /// How long nodes, browsers and proxies keep the answer to a query; a day at most. With `0s` they keep none.
        cache: Duration = Duration::from_secs(10),
    }
}

impl ReadsSection {
    pub(super) fn check(&self, faults: &mut Faults) {
        for (name, read) in &self.by_name {
            let mut fault = |key: &str, problem: &str| faults.rule(&format!("reads.{name}.{key}"), problem);
            match read.module.as_deref() {
                None | Some("") => fault("module", "needed: the module that has the function"),
                Some(module) if module.contains('@') => {
                    fault(
                        "module",
                        "is a name without a digest: only the current version is called",
                    );
                }
                Some(_) => {}
            }
            if read.cache > CACHE_MAX {
                fault("cache", "must be at most 1d");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::{Config, Sources};

    #[test]
    fn a_wrong_read_is_named_by_its_key() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("rookery.toml");
        let text = "[reads]\na.function = 'top'\nb.module = 'shop@12'\nc = { module = 'shop', cache = '2d' }\nd.module = 'shop'";
        std::fs::write(&file, text).unwrap();
        let file = Some(file);
        let faults = Config::load(Sources {
            file,
            ..Sources::default()
        })
        .unwrap_err();
        let keys: Vec<_> = faults.iter().map(|fault| &fault.key).collect();
        assert_eq!(keys, ["reads.a.module", "reads.b.module", "reads.c.cache"]);
    }
}
