//! `rookery module …`: checks, signs, publishes, lists and removes match logic, and creates signing keys.

mod rollback;

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context;
use clap::{Args, Subcommand};
use rookery_admin::ops::view::{ModuleView, ModulesView, Published};
use rookery_config::signature::SigningKey;
use rookery_runtime::wasm::Severity;
use rookery_runtime::wasm::module::digest_of;
use rookery_tools::console::say;
use rookery_tools::operator::{OpsOptions, pretty, segment};
use rookery_tools::script;
use serde_json::{Value, json};

use self::rollback::Rollback;
use super::compiling::{CompileOption, with_progress};
use super::mods;
use super::table::table;

/// The maximum width of the list of nodes in a module's row.
const NODES_LEN_MAX: usize = 32;

/// Check, sign, publish, list and remove match logic.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery module publish duel.wasm")]
pub(super) struct Module {
    #[command(subcommand)]
    command: ModuleCommand,
}

#[derive(Debug, Subcommand)]
enum ModuleCommand {
    Check(Check),
    Componentize(Componentize),
    Publish(Publish),
    List(List),
    Remove(Remove),
    Rollback(Rollback),
    Keygen(Keygen),
    Sign(Sign),
}

impl Module {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        match self.command {
            ModuleCommand::Check(command) => command.run(),
            ModuleCommand::Componentize(command) => command.run(),
            ModuleCommand::Publish(command) => command.run(),
            ModuleCommand::List(command) => command.run(),
            ModuleCommand::Remove(command) => command.run(),
            ModuleCommand::Rollback(command) => command.run(),
            ModuleCommand::Keygen(command) => command.run(),
            ModuleCommand::Sign(command) => command.run(),
        }
    }
}

/// Check a component: inspect its imports and its manifest, and play a short match with it. Needs no node.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery module check duel.wasm")]
struct Check {
    /// A script such as match.ts, or a component as `rookery build` makes it.
    file: PathBuf,
    /// Print the findings as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    compile: CompileOption,
}

impl Check {
    fn run(self) -> anyhow::Result<ExitCode> {
        let (engine, component) = (script::engine()?, self.compile.read(&self.file)?);
        let report = with_progress(&component, || script::check(&engine, &component));
        if self.json {
            let findings = report.findings.iter().map(|finding| {
                let severity = match finding.severity {
                    Severity::Note => "note",
                    Severity::Warning => "warning",
                    Severity::Error => "error",
                };
                json!({"severity": severity, "text": finding.text})
            });
            let findings: Vec<_> = findings.collect();
            let (name, version) = report
                .manifest
                .as_ref()
                .map(|manifest| (&manifest.name, &manifest.version))
                .unzip();
            let ok = report.is_ok();
            say(pretty(&json!({
                "ok": ok, "name": name, "version": version, "digest": report.digest, "findings": findings,
            })));
        } else {
            say(&report);
        }
        Ok(if report.is_ok() {
            ExitCode::SUCCESS
        } else {
            ExitCode::FAILURE
        })
    }
}

/// Turn a core WebAssembly module, as a C or AssemblyScript compiler emits it, into a component. For Rust there is `rookery build`.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery module componentize core.wasm --out duel.wasm")]
struct Componentize {
    /// The core module; its imports and exports have the names of match.wit's canonical ABI.
    file: PathBuf,
    /// Where the component goes.
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
}

impl Componentize {
    fn run(self) -> anyhow::Result<ExitCode> {
        let built = rookery_component::build::wrap(&self.file, &self.out)?;
        let size_kib = built.size_bytes.div_ceil(1024);
        say(format!("{} ({size_kib} KiB)", built.component.display()));
        Ok(ExitCode::SUCCESS)
    }
}

fn read(file: &Path) -> anyhow::Result<Vec<u8>> {
    fs::read(file).with_context(|| format!("cannot read {}", file.display()))
}

/// Publish a component to the cluster. For a new version of a module, wait up to 30 s until every node has compiled it.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery module publish duel.wasm --ops http://127.0.0.1:7702")]
struct Publish {
    /// A script such as match.ts, or a component as `rookery build` makes it.
    file: PathBuf,
    /// Sign it with this private key, as `rookery module keygen` writes it. Needed where the cluster sets `modules.keys`.
    #[arg(long, value_name = "FILE", conflicts_with = "signature")]
    key: Option<PathBuf>,
    /// The signature that `rookery module sign` printed, where the key is not on this machine.
    #[arg(long, value_name = "BASE64")]
    signature: Option<String>,
    #[command(flatten)]
    compile: CompileOption,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Publish {
    fn run(self) -> anyhow::Result<ExitCode> {
        let component = self.compile.read(&self.file)?;
        let signature = match (&self.key, self.signature) {
            (Some(key), _) => Some(signing_key(key)?.sign(&digest_of(&component)).to_string()),
            (None, signature) => signature.map(|signature| signature.trim().to_owned()),
        };
        let client = self.ops.client()?;
        if client.is_modder() {
            let published = mods::publish(&client, &component, false)?;
            say(match self.ops.json {
                true => pretty(&published),
                false => format!("{} {} {}", published.name, published.version, published.digest),
            });
            return Ok(ExitCode::SUCCESS);
        }
        let published: Published = with_progress(&component, || client.publish(&component, signature.as_deref()))?;
        if let Some(warning) = &published.warning {
            eprintln!("warning: {warning}");
        }
        if self.ops.json {
            say(pretty(&published));
        } else {
            say(format!("{} {} {}", published.name, published.version, published.digest));
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// List the published modules: versions, who signed them, where they are compiled and how many matches run.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery module list")]
struct List {
    #[command(flatten)]
    ops: OpsOptions,
}

impl List {
    fn run(self) -> anyhow::Result<ExitCode> {
        if self.ops.client()?.is_modder() {
            return mods::list(&self.ops).map(|()| ExitCode::SUCCESS);
        }
        let view: ModulesView = self.ops.client()?.get("/v1/modules")?;
        crate::partial::warn_of(&view.unanswered, "it is not known what is compiled there");
        if self.ops.json {
            say(pretty(&view));
            return Ok(ExitCode::SUCCESS);
        }
        let row = |module: &ModuleView| {
            vec![
                module.name.clone(),
                module.version.clone(),
                if module.newest { "newest".into() } else { String::new() },
                module.durability.clone(),
                kib(module.bytes),
                module.matches.to_string(),
                nodes(&module.compiled),
                signed(module),
                module.digest.to_string(),
            ]
        };
        let rows: Vec<_> = view.modules.iter().map(row).collect();
        let header = [
            "MODULE",
            "VERSION",
            "",
            "DURABILITY",
            "KIB",
            "MATCHES",
            "COMPILED ON",
            "SIGNED BY",
            "DIGEST",
        ];
        say(table(&header, &rows));
        for module in &view.modules {
            if let Some(why) = &module.refused {
                say(format!("{}@{}: {why}", module.name, module.digest));
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// The key that signed the module, as far as the answering node knows.
fn signed(module: &ModuleView) -> String {
    match (&module.refused, &module.signed_by) {
        (Some(_), _) => "REFUSED".into(),
        (None, Some(key)) => key.clone(),
        (None, None) if module.signatures > 0 => "not checked".into(),
        (None, None) => "-".into(),
    }
}

fn kib(bytes: u64) -> String {
    bytes.div_ceil(1 << 10).to_string()
}

/// Formats the node names for a module's row, or only their count if they do not fit. `--json` prints all of them.
fn nodes(names: &[String]) -> String {
    let all = names.join(" ");
    match names.len() {
        0 => "-".into(),
        _ if all.len() <= NODES_LEN_MAX => all,
        count => format!("{count} nodes"),
    }
}

/// Remove a version that no live match uses. Its finished matches can still be looked up, but no longer replayed.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  rookery module remove duel@8f434346648f6b96df89dda901c5176b10a6d83961dd3c1ac88b59b2dc327aa4"
)]
struct Remove {
    /// The version as NAME@DIGEST; `rookery module list` prints both.
    module: String,
    /// Remove the version even if recordings of whole matches need it.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Remove {
    fn run(self) -> anyhow::Result<ExitCode> {
        if self.ops.client()?.is_modder() {
            anyhow::ensure!(
                !self.module.contains('@'),
                "a mod is removed with all its versions: give its name alone"
            );
            return mods::remove(&self.ops, &self.module, false).map(|()| ExitCode::SUCCESS);
        }
        let query = if self.force { "?force=true" } else { "" };
        let path = format!("/v1/modules/{}{query}", segment(&self.module));
        let removed: Value = self.ops.client()?.delete(&path)?;
        if self.ops.json {
            say(pretty(&removed));
        } else {
            say(format!("{} is removed", self.module));
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// Make a key to sign modules with: the private half goes into a file, the public half is printed for `modules.keys`.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery module keygen --out module.key
  ROOKERY_MODULES__KEYS=\"$(rookery module keygen --out module.key)\" rookery node")]
struct Keygen {
    /// The file for the private key. An existing file is not overwritten.
    #[arg(long, value_name = "FILE", default_value = "module.key")]
    out: PathBuf,
}

impl Keygen {
    fn run(self) -> anyhow::Result<ExitCode> {
        let pem = SigningKey::generate();
        let mut file = rookery_platform::ownership::create_private(&self.out)
            .with_context(|| format!("cannot write a new file {}", self.out.display()))?;
        file.write_all(pem.as_bytes())
            .and_then(|()| file.sync_all())
            .with_context(|| format!("cannot write {}", self.out.display()))?;
        say(signing_key(&self.out)?.public());
        Ok(ExitCode::SUCCESS)
    }
}

/// Sign a component, and print the signature. Needs no node.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery module sign duel.wasm --key module.key")]
struct Sign {
    /// A script such as match.ts, or a component as `rookery build` makes it.
    file: PathBuf,
    /// The private key, as `rookery module keygen` or `openssl genpkey -algorithm ed25519` writes it.
    #[arg(long, value_name = "FILE", default_value = "module.key")]
    key: PathBuf,
    #[command(flatten)]
    compile: CompileOption,
}

impl Sign {
    fn run(self) -> anyhow::Result<ExitCode> {
        let key = signing_key(&self.key)?;
        say(key.sign(&digest_of(&self.compile.read(&self.file)?)));
        Ok(ExitCode::SUCCESS)
    }
}

pub(super) fn signing_key(file: &Path) -> anyhow::Result<SigningKey> {
    SigningKey::from_pem(&read(file)?).with_context(|| format!("{} cannot be used", file.display()))
}

#[cfg(test)]
mod tests {
    use rookery_config::signature::{Keys, PublicKey, Signature};

    use super::*;

    #[test]
    fn nodes_are_named_while_there_are_few() {
        let names = |count: usize| (1..=count).map(|no| format!("rook-{no}")).collect::<Vec<_>>();
        for (count, expected) in [(0, "-"), (2, "rook-1 rook-2"), (9, "9 nodes")] {
            assert_eq!(nodes(&names(count)), expected);
        }
    }

    #[test]
    fn a_new_key_is_its_owners_alone_and_never_written_over() {
        let dir = tempfile::tempdir().unwrap();
        let out = dir.path().join("module.key");
        assert_eq!(Keygen { out: out.clone() }.run().unwrap(), ExitCode::SUCCESS);
        let mode = std::os::unix::fs::PermissionsExt::mode(&fs::metadata(&out).unwrap().permissions());
        assert_eq!(mode & 0o777, 0o600);
        let before = read(&out).unwrap();
        assert!(Keygen { out: out.clone() }.run().is_err());
        assert_eq!(read(&out).unwrap(), before);
        let key = signing_key(&out).unwrap();
        let component = digest_of(b"a component");
        let (printed, signed) = (key.public().to_string(), key.sign(&component).to_string());
        let keys = Keys::new(vec![printed.parse::<PublicKey>().unwrap()]);
        assert!(keys.check(&component, &[signed.parse::<Signature>().unwrap()]).is_ok());
        fs::write(&out, "no key").unwrap();
        let error = signing_key(&out).err().unwrap();
        assert!(format!("{error:#}").contains("rookery module keygen"), "{error:#}");
    }
}
