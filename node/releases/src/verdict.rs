//! Decides whether a node accepts a game release. The same checks run before a deploy, and on each node that loads the release.

#![deny(clippy::disallowed_methods)]

use rookery_config::GameSettings;
use rookery_config::signature::{Keys, Signature, Untrusted};
use rookery_protocol::Digest;
use rookery_protocol::error::{ErrorCode, Refusal};

use crate::manifest::Manifest;
use crate::wire::Signatures;

/// Verifies a game release's signatures, limits and settings, and returns the parsed settings. `digest` is that of `manifest`.
pub(crate) fn admit(
    manifest: &Manifest,
    digest: &Digest,
    signatures: Option<&Signatures>,
    keys: &Keys,
) -> Result<GameSettings, Refusal> {
    let wrong = |message: String| Refusal::new(ErrorCode::BadMessage, message);
    let signature = signatures.map(|all| all.release.parse::<Signature>()).transpose();
    let signature = signature.map_err(|_| unsigned(Untrusted::Malformed))?;
    keys.check_release(digest, signature.as_ref()).map_err(unsigned)?;
    if signatures.is_some_and(|all| !all.modules.keys().eq(manifest.modules.keys())) {
        return Err(wrong(
            "a signed release has one signature for each of its modules".into(),
        ));
    }
    manifest.check()?;
    let settings = GameSettings::parse(&manifest.settings);
    let settings = settings.map_err(|faults| wrong(format!("the release's settings are wrong: {faults}")))?;
    match settings.page_fallback.as_deref() {
        Some(file) if !manifest.files.is_empty() && !manifest.files.contains_key(file) => {
            Err(wrong(format!("node.page_fallback: the release has no file {file:?}")))
        }
        Some(_) | None => Ok(settings),
    }
}

fn unsigned(why: Untrusted) -> Refusal {
    let message = match why {
        Untrusted::Unsigned => "the release is not signed, and this cluster takes signed ones only",
        Untrusted::OtherKey => "the release's signature is not by a key of this cluster over this content",
        Untrusted::Malformed => "the release's signature cannot be read",
    };
    let remedy = "deploy it with `rookery deploy --key KEY`, by a key of which modules.keys has the public half";
    Refusal::new(ErrorCode::ModuleUnsigned, message)
        .with("reason", why.as_str())
        .with("remedy", remedy)
}
