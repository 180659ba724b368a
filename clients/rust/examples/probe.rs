//! The Rust client's test program for the test cases that all clients share. `tests/clients/README.md` describes the commands that it takes
//! and the reports that it prints.

use std::path::PathBuf;

use rookery_client::{Connect, Error, Event, LinkState, Match, Proof, Rookery};
use serde_json::{Value, json};
use tokio::task::JoinSet;

struct Probe {
    url: String,
    store: PathBuf,
    game: Option<Rookery>,
    seat: Option<Match>,
    /// The tasks that belong to the current client.
    tasks: JoinSet<()>,
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let mut words = std::env::args().skip(1);
    let mut probe = Probe {
        url: words.next().expect("the server's URL"),
        store: words.next().expect("the account's file").into(),
        game: None,
        seat: None,
        tasks: JoinSet::new(),
    };
    while let Ok(Some(Ok(line))) = tokio::task::spawn_blocking(|| std::io::stdin().lines().next()).await {
        match probe.obey(serde_json::from_str(&line).expect("an order")).await {
            Ok(result) => report(json!({"ok": result})),
            Err(error) => report(json!({"error": error.code.as_str()})),
        }
    }
}

impl Probe {
    async fn obey(&mut self, order: Value) -> Result<bool, Error> {
        let text = |field: &str| order[field].as_str().unwrap_or_default();
        let password = text("password");
        match text("do") {
            kind @ ("guest" | "register" | "login" | "resume") => {
                return self.sign_in(kind, text("name"), password).await;
            }
            "ready" => {}
            "claim" => self.game().claim(text("name"), password).await?,
            "loginAgain" => self.game().login_again(text("name"), password).await?,
            "logout" => self.game().logout().await?,
            "link" => drop(self.game().link("portal", &Proof::token("theirs")).await?),
            "credentials" => drop(self.game().credentials().await?),
            "changePassword" => drop(self.game().change_password(text("current"), password).await?),
            "removePassword" => drop(self.game().remove_password(text("current")).await?),
            "resetPassword" => drop(self.connect().reset_password(text("code"), password, None).await?),
            "join" => {
                let seat = self.game().quick("parrot", ()).await?;
                self.tasks.spawn(report_data(seat.clone()));
                self.seat = Some(seat);
            }
            "send" => {
                let (seat, data) = (self.seat.clone().expect("a match"), order["data"].clone());
                self.tasks.spawn(async move { drop(seat.send(data).await) });
            }
            other => panic!("no order {other}"),
        }
        Ok(true)
    }

    async fn sign_in(&mut self, kind: &str, name: &str, password: &str) -> Result<bool, Error> {
        self.tasks.shutdown().await;
        if let Some(game) = self.game.take() {
            game.close().await;
        }
        self.game = match kind {
            "guest" => Some(self.connect().guest("Ana").await?),
            "register" => Some(self.connect().register(name, password).await?),
            "login" => Some(self.connect().login(name, password).await?),
            _ => self.connect().resume().await?,
        };
        if let Some(game) = &self.game {
            self.tasks.spawn(report_link(game.clone()));
        }
        Ok(self.game.is_some())
    }

    fn connect(&self) -> Connect {
        Rookery::connect(&self.url).learn_nodes(false).keep(&self.store)
    }

    fn game(&self) -> &Rookery {
        self.game.as_ref().expect("a sign-in")
    }
}

async fn report_link(game: Rookery) {
    let mut watched = game.watch();
    loop {
        let status = watched.borrow_and_update().clone();
        let link = match status.link {
            LinkState::Online => "online",
            LinkState::Retrying => "retrying",
            LinkState::Offline => "offline",
        };
        let why = status.why.map(|why| why.code.to_string());
        report(json!({"link": link, "player": status.account.player, "why": why}));
        if watched.changed().await.is_err() {
            return;
        }
    }
}

async fn report_data(seat: Match) {
    while let Some(event) = seat.next().await {
        if let Event::Data { data, .. } = event {
            report(json!({"data": data.json().as_str()}));
        }
    }
}

fn report(line: Value) {
    println!("{line}");
}
