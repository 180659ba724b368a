//! The HTTP client for the game release routes. A request to activate a release has an id, so it can be retried until its outcome is known.

use anyhow::{Context, bail};
use rookery_protocol::ErrorCode;
use rookery_releases::wire::{Activated, DeployRequest, Plan, PlanRequest, ReleaseRollback, ReleasesView};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::bundle::Bundle;
use super::interrupt::{Interrupt, UNCHANGED};
use super::progress::with_progress;
use super::retry::retried;
use super::upload::{bytes_of, pieces, upload};
use crate::operator::{OpsClient, OpsError};

const RELEASES: &str = "/v1/releases";

/// The maximum number of times that chunks are uploaded again after the server has lost them, for example in a failover.
const RESENDS_MAX: usize = 3;

const UNKNOWN: &str = "it is not known whether the release was activated; `rookery deploy --list` shows the active one";

/// A Rookery server to which game releases are deployed.
pub struct Server {
    pub client: OpsClient,
    /// The game releases that the server had when this command first connected.
    pub releases: ReleasesView,
}

impl Server {
    /// Checks the address and the token.
    pub fn connect(client: OpsClient) -> anyhow::Result<Self> {
        let url = client.address();
        // A token for the public port must not travel in the clear because of a missing `s`.
        if url.starts_with("http:") {
            match first_contact(|| client.without_token().get_bytes("/healthz")) {
                Ok(_) => {}
                Err(error @ OpsError::Unreachable { .. }) => return Err(error.into()),
                Err(error) if error.is_temporary() => return Err(error.into()),
                Err(OpsError::Refused(_) | OpsError::NotOurs { .. }) => bail!(
                    "{url} is not an operators' listener; give --ops USER@HOST to go through SSH, or https://HOST for the public port"
                ),
            }
        }
        let releases = match first_contact(|| client.get(RELEASES)) {
            Err(error) if is_no_route(&error) && url.starts_with("https:") => bail!(
                "{url} takes no releases: that needs `releases.public = true`. Or go through SSH with --ops USER@HOST"
            ),
            Err(error) if is_no_route(&error) => bail!(
                "{url} takes no releases: it is not an operators' listener, or a proxy in front of it does not pass /v1/releases on"
            ),
            answer => answer?,
        };
        Ok(Self { client, releases })
    }

    pub fn plan(&self, release: &PlanRequest) -> Result<Plan, OpsError> {
        with_progress("comparing", 0, |_| retried(|| self.post("/v1/releases/plan", release)))
    }

    /// How many bytes a deploy with this plan sends.
    pub fn bytes_to_send(bundle: &Bundle, plan: &Plan) -> u64 {
        bytes_of(&pieces(bundle, &plan.missing))
    }

    /// Uploads and activates a game release. Also returns how many bytes it has sent.
    pub fn deploy(
        &self,
        bundle: &Bundle,
        release: &PlanRequest,
        mut plan: Plan,
        interrupt: &Interrupt,
    ) -> anyhow::Result<(Activated, u64)> {
        let PlanRequest { manifest, signatures } = release.clone();
        let request = DeployRequest {
            id: new_id(),
            manifest,
            signatures,
        };
        let (mut sent, mut resends) = (0, 0);
        loop {
            sent += upload(&self.client, bundle, &plan.missing).context(UNCHANGED)?;
            match self.activate(RELEASES, &request, interrupt) {
                Err(error) if resends < RESENDS_MAX && error.downcast_ref().is_some_and(lacks_chunks) => resends += 1,
                outcome => return Ok((outcome?, sent)),
            }
            interrupt.would_mean(UNCHANGED);
            eprintln!("the server has lost a part of the upload, which is sent again");
            plan = self.plan(release).context(UNCHANGED)?;
        }
    }

    /// Rolls back from the game release that was active when this command first connected.
    pub fn roll_back(&self, interrupt: &Interrupt) -> anyhow::Result<Activated> {
        let request = ReleaseRollback {
            id: new_id(),
            from: self.releases.active,
        };
        self.activate("/v1/releases/rollback", &request, interrupt)
    }

    fn activate(&self, path: &str, request: &impl Serialize, interrupt: &Interrupt) -> anyhow::Result<Activated> {
        interrupt.would_mean(UNKNOWN);
        let mut is_in_doubt = false;
        let ask = || {
            self.post(path, request)
                .inspect_err(|error| is_in_doubt |= may_have_acted(error))
        };
        let answer = with_progress("activating", 0, |_| retried(ask));
        let activated: Activated = answer.context(if is_in_doubt { UNKNOWN } else { UNCHANGED })?;
        interrupt.would_mean(format!("release {} is active", activated.number));
        Ok(activated)
    }

    fn post<T: DeserializeOwned>(&self, path: &str, request: &impl Serialize) -> Result<T, OpsError> {
        let body = serde_json::to_vec(request).expect("requests are plain data");
        self.client.upload(path, "application/json", &body)
    }
}

/// Sends the first request to a server, and retries temporary failures only if a node or its proxy has answered. No answer at all is not
/// retried, because the address is probably wrong.
fn first_contact<T>(request: impl Fn() -> Result<T, OpsError>) -> Result<T, OpsError> {
    let mut first = match request() {
        silence @ Err(OpsError::Unreachable { .. }) => return silence,
        answer => Some(answer),
    };
    retried(|| first.take().unwrap_or_else(&request))
}

/// Makes text from a server safe to print as one terminal line, by replacing its control characters.
pub fn printable(text: &str) -> String {
    text.replace(char::is_control, "\u{fffd}")
}

fn new_id() -> String {
    format!("{:032x}", rand::random::<u128>())
}

fn is_no_route(error: &OpsError) -> bool {
    match error {
        OpsError::Refused(refusal) => refusal.code == ErrorCode::UnknownType,
        OpsError::NotOurs { status, .. } => *status == 404,
        OpsError::Unreachable { .. } => false,
    }
}

fn lacks_chunks(error: &OpsError) -> bool {
    matches!(error, OpsError::Refused(refusal) if refusal.code == ErrorCode::StorageNotFound)
}

fn may_have_acted(error: &OpsError) -> bool {
    match error {
        OpsError::Refused(refusal) => matches!(refusal.code, ErrorCode::Unavailable | ErrorCode::Internal),
        OpsError::Unreachable { .. } | OpsError::NotOurs { .. } => true,
    }
}
