//! Validates a match's effect, and turns it into a job for the node to perform.

use bytes::Bytes;
use rookery_config::Service;
use rookery_executor::executor::EffectOf;
use rookery_hosting::commits;
use rookery_hosting::recordings::notes::RecordingNote;
use rookery_protocol::client::has_reserved_key;
use rookery_protocol::mods::is_mod;
use rookery_protocol::{MatchId, PlayerId};
use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::machine::LogLevel;
use rookery_store::{Change, Committed, Expect, Line, Rejection, ValueChange, ValueKey, is_storable};

use super::Effects;
use super::queue::{Item, Way};

/// An effect that is ready to be performed.
#[derive(Debug)]
pub(super) struct Work {
    /// The request number under which the match expects an answer. `None` if it expects none.
    pub(super) request: Option<u32>,
    pub(super) job: Job,
}

#[derive(Debug)]
pub(super) enum Job {
    Write(Change),
    Read(ValueKey),
    /// Lists stored values. The `key` of `prefix` is the key prefix to match.
    Scan {
        prefix: ValueKey,
        limit: u32,
    },
    Claim(String),
    Release(String),
    Content {
        collection: String,
        key: String,
    },
    Note(RecordingNote),
    /// A read request to the backend, as JSON.
    Ask {
        module: String,
        json: String,
    },
    /// The effect is not performed, and the match gets this rejection as the backend's answer.
    Reject(Rejection),
    /// The effect is not performed, and the match gets this error code.
    Refuse(&'static str),
}

impl Effects {
    /// Checks an effect, and says how it is performed.
    pub(super) fn item(&self, wanted: EffectOf) -> Item<Work> {
        let bytes = wanted.effect.bytes();
        let (request, job) = match RecordingNote::of(&wanted) {
            Some(note) => (None, Ok(Job::Note(note))),
            None => (
                wanted.effect.request(),
                self.job(
                    (wanted.match_id, wanted.is_private),
                    &wanted.module,
                    (wanted.id, wanted.effect),
                ),
            ),
        };
        let job = job.unwrap_or_else(Job::Refuse);
        let way = match &job {
            Job::Write(Change::Commit(_)) => Way::Commit,
            Job::Write(Change::Value(_) | Change::Line(_)) => Way::Write,
            Job::Read(_) => Way::Read,
            Job::Scan { .. } | Job::Claim(_) | Job::Release(_) | Job::Ask { .. } => Way::Single,
            Job::Note(note) if note.needs_store() => Way::Single,
            Job::Content { .. } | Job::Note(_) | Job::Reject(_) | Job::Refuse(_) => Way::Local,
        };
        Item {
            id: wanted.id,
            way,
            bytes,
            work: Work { request, job },
        }
    }

    /// Whether a match may not claim this name. It is reserved if it is a zone's name, even if that zone is not running, or if it has a
    /// modder's prefix and `module` is not a mod.
    fn is_reserved(&self, module: &str, name: &str) -> bool {
        let is_zone = name.contains('/') && self.backend.matches().world_rules().of(name).is_some();
        is_zone || !is_mod(module) && self.context.mods().is_reserved(name)
    }

    fn job(
        &self,
        (match_id, is_private): (MatchId, bool),
        module: &str,
        (id, effect): (EffectId, Effect),
    ) -> Result<Job, &'static str> {
        let served = |service| self.context.check_service(service).map_err(|_| "unavailable");
        let namespace = &self.context.namespace(module);
        Ok(match effect {
            Effect::StorageRead {
                owner, collection, key, ..
            } => Job::Read(value_key(namespace, owner, collection, key)?),
            Effect::StorageWrite {
                owner,
                collection,
                key,
                value,
                version,
                ..
            } => write(value_key(namespace, owner, collection, key)?, value, version)?,
            Effect::StorageScan {
                owner,
                collection,
                prefix,
                limit,
                ..
            } => Job::Scan {
                prefix: value_key(namespace, owner, collection, prefix)?,
                limit,
            },
            Effect::Claim { name, .. } | Effect::Release { name } if !is_storable(&name) => return Err("refused"),
            Effect::Claim { name, .. } if self.is_reserved(module, &name) => return Err("taken"),
            Effect::Claim { name, .. } => Job::Claim(name),
            Effect::Release { name } => Job::Release(name),
            Effect::ContentRead { collection, key, .. } => {
                served(Service::Content)?;
                Job::Content { collection, key }
            }
            Effect::Say { channel, text } => {
                served(Service::Chat)?;
                let name = self.chat.check_line(match_id, &channel, &text).map_err(|error| {
                    match self.context.mods().of(module) {
                        Some(of) => of.log(
                            &match_id.to_string(),
                            "warn",
                            format!("what it said was not written: {error}"),
                        ),
                        None => tracing::warn!(target = %match_id, module, %error, "what a match said was not written"),
                    }
                    let line = format!("what the match said was not written: {error}");
                    self.logs.line(match_id, LogLevel::Warn, line);
                    "refused"
                })?;
                Job::Write(Change::Line(Line {
                    channel: name.to_string(),
                    sender: name.sender_for(match_id, is_private),
                    text,
                }))
            }
            Effect::Backend { json, at_ms, .. }
                if rookery_rules::requests::Way::of(&json) == rookery_rules::requests::Way::Commit =>
            {
                match commits::read(&self.context, (match_id, module), id, &json, at_ms) {
                    Ok(commit) => Job::Write(Change::Commit(Box::new(commit))),
                    Err(rejection) => {
                        self.note(match_id, &Committed::Refused(rejection.clone()));
                        Job::Reject(rejection)
                    }
                }
            }
            Effect::Backend { json, .. } => {
                let module = module.to_owned();
                Job::Ask { module, json }
            }
            // Rooms send mail themselves, by `hosting::mail`.
            Effect::Tell { .. } | Effect::Transfer { .. } => return Err("unavailable"),
        })
    }
}

fn write(key: ValueKey, value: Option<Bytes>, version: Option<String>) -> Result<Job, &'static str> {
    // Values that an earlier version stored under such a key on SQLite can still be read and deleted.
    if value.is_some() && !(is_storable(&key.collection) && is_storable(&key.key)) {
        return Err("refused");
    }
    if value.as_deref().is_some_and(has_reserved_key) {
        return Err("refused");
    }
    let expect = match version {
        None => Expect::Anything,
        Some(version) if version.is_empty() => Expect::Absent,
        Some(version) => Expect::Version(version),
    };
    Ok(Job::Write(Change::Value(ValueChange { key, value, expect })))
}

fn value_key(
    namespace: &str,
    owner: Option<String>,
    collection: String,
    key: String,
) -> Result<ValueKey, &'static str> {
    // No values are stored under a text that is no player's id.
    let owner = owner.map(|owner| owner.parse::<PlayerId>().map_err(|_| "not_found"));
    Ok(ValueKey {
        module: Some(namespace.to_owned()),
        owner: owner.transpose()?,
        collection,
        key,
    })
}
