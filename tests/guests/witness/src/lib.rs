//! The match of `scripts/chaos random`: it performs the effects that it is ordered to, and reports what has happened to it. It judges nothing.
//!
//! An input is a JSON string: its number, then orders, such as `"7 write say tell=<match>"`.
//!
//! | order | effect |
//! |---|---|
//! | `write` | stores `[era, number]` under `<match>/<number>` and `<match>/last` |
//! | `say` | says `[era, number]` in `room:<match>` |
//! | `tell=<match>` | mails its own id, its era and the number |
//! | `claim` | claims the name `<match>-<number>` |
//! | `grow=<KiB>`, `work=<millions>` | takes memory that does not compress; computes so many steps |
//! | `report`, `finish` | adds the mail that it has received to the output; also ends the match with that output |
//!
//! Each input is answered by one output to everyone. The era is the time of the start or of the last restore. Gaps in the inputs and failed
//! requests are repeated in every later output, so that a player who missed some still learns of them.
//!
//! Its synced state follows from the number of outputs: rows that come and go, and a secret for each seat.
//!
//! It does without serde, because every node of a run compiles it again and again.

use std::collections::BTreeMap;
use std::hint::black_box;

use rookery_sdk::prelude::*;

/// A marker in the compiled component. Tests derive several modules by overwriting its last four bytes: the first letter of the durability,
/// and a version.
static IDENTITY: [u8; 21] = *b"witness-identity:m000";

/// The most requests that one input can make. A request's number is its input's number times this, plus its index in the input.
const REQUESTS_PER_INPUT: u32 = 4;

/// How many of the latest outputs have a row in the synced state.
const RECENT: u32 = 5;

#[derive(Default, Synced)]
struct State {
    era: u64,
    output: u32,
    recent: BTreeMap<u32, u32>,
    #[sync(owner)]
    secrets: BTreeMap<Seat, u32>,
}

#[derive(Default)]
struct Witness {
    state: State,
    id: String,
    era: u64,
    outputs: u64,
    last_input: u32,
    /// Whether no input has been applied since the match started or was last restored.
    is_fresh: bool,
    /// The numbers of the requests that have not been answered yet.
    open: Vec<u32>,
    /// The gaps found in the inputs, as the items of a JSON list. `failures` and `mail` have the same form.
    gaps: String,
    failures: String,
    mail: String,
    ballast: Vec<u64>,
}

fn push(list: &mut String, item: &str) {
    if !list.is_empty() {
        list.push(',');
    }
    list.push_str(item);
}

/// The finalizer of SplitMix64.
fn scramble(number: u64) -> u64 {
    let mixed = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

fn text(bytes: &[u8]) -> &str {
    str::from_utf8(bytes).expect("the tests send text")
}

fn number(word: &str) -> u64 {
    word.parse().expect("the tests send numbers")
}

impl Witness {
    fn begin_era(&mut self, ctx: &Context) {
        self.era = ctx.unix_ms();
        self.is_fresh = true;
        self.show();
    }

    fn show(&mut self) {
        let (state, output) = (&mut self.state, self.outputs as u32);
        (state.era, state.output) = (self.era, output);
        state.recent.clear();
        for output in output.saturating_sub(RECENT)..output {
            state.recent.insert(output, output * 7);
        }
        state
            .secrets
            .iter_mut()
            .for_each(|(seat, secret)| *secret = output + seat.0);
    }

    fn output(&self, mail: &str) -> String {
        format!(
            r#"{{"output":{},"era":{},"input":{},"unanswered":{},"gaps":[{}],"failures":[{}],"mail":{mail}}}"#,
            self.outputs,
            self.era,
            self.last_input,
            self.open.len(),
            self.gaps,
            self.failures
        )
    }
}

impl Match for Witness {
    fn manifest() -> Manifest {
        let identity = black_box(&IDENTITY);
        let (name, durability) = match identity[17] {
            b'r' => ("witness-replicated", Durability::Replicated),
            b's' => ("witness-stored", Durability::Stored),
            _ => ("witness-memory", Durability::Memory),
        };
        Manifest::json(name)
            .version(&format!("0.{}.0", number(text(&identity[18..]))))
            .durability(durability)
            .grace_ms(3_600_000)
    }

    fn start(ctx: &mut Context, setup: &Setup) -> Result<Self, Refusal> {
        let mut witness = Self {
            id: setup.match_id.clone(),
            ..Self::default()
        };
        witness.begin_era(ctx);
        Ok(witness)
    }

    fn join(&mut self, _ctx: &mut Context, player: &Player, _data: Payload) -> Result<(), Refusal> {
        self.state.secrets.insert(player.seat, 0);
        self.show();
        Ok(())
    }

    fn message(&mut self, ctx: &mut Context, _from: Seat, input: Payload) {
        let mut words = text(&input[1..input.len() - 1]).split(' ');
        let input = number(words.next().unwrap_or_default()) as u32;
        let (before, is_fresh) = (self.last_input, self.is_fresh);
        if input != before + 1 {
            let gap = format!(r#"{{"after":{before},"came":{input},"begins_era":{is_fresh}}}"#);
            push(&mut self.gaps, &gap);
        }
        (self.last_input, self.is_fresh) = (input, false);
        self.outputs += 1;
        self.show();

        let (id, request) = (&self.id, input * REQUESTS_PER_INPUT);
        let stamp = format!("[{},{input}]", self.era);
        let (mut reports, mut finishes) = (false, false);
        for order in words {
            match order.split_once('=').unwrap_or((order, "")) {
                ("write", _) => {
                    for (request, key) in [(request, format!("{id}/{input}")), (request + 1, format!("{id}/last"))] {
                        ctx.storage("witness").write(request, &key, stamp.as_bytes(), If::Any);
                        self.open.push(request);
                    }
                }
                ("claim", _) => {
                    ctx.mail().claim(request + 2, &format!("{id}-{input}"));
                    self.open.push(request + 2);
                }
                ("tell", target) => {
                    let letter = format!(r#"["{id}",{stamp}]"#);
                    ctx.mail().tell(request + 3, target, letter.as_bytes());
                }
                ("say", _) => ctx.mail().say(&format!("room:{id}"), &stamp),
                ("grow", kib) => self.ballast.extend((0..number(kib) * 128).map(scramble)),
                ("work", millions) => {
                    black_box((0..number(millions) * 1_000_000).fold(1, |mixed, step| scramble(mixed ^ step)));
                }
                ("report", _) => reports = true,
                ("finish", _) => (reports, finishes) = (true, true),
                _ => panic!("no such order"),
            }
        }
        let output = if reports {
            self.output(&format!("[{}]", self.mail))
        } else {
            self.output("null")
        };
        ctx.send(To::Everyone, output.as_bytes());
        if finishes {
            ctx.finish(output.as_bytes());
        }
    }

    fn receive(&mut self, _ctx: &mut Context, _sender: &str, data: Payload) {
        push(&mut self.mail, text(&data));
    }

    fn answer(&mut self, _ctx: &mut Context, request: u32, outcome: Result<Vec<Entry>, Failure>) {
        let open = self.open.iter().position(|open| *open == request);
        let was_open = open.map(|place| self.open.swap_remove(place)).is_some();
        let why = match &outcome {
            Ok(_) if was_open => return,
            Ok(_) => "answered twice",
            Err(Failure::Unavailable) => "unavailable",
            Err(Failure::NoTarget) => "no_target",
            Err(Failure::Taken) => "taken",
            Err(Failure::Busy) => "busy",
            Err(Failure::Other(why)) => why,
            Err(_) => "refused",
        };
        let input = request / REQUESTS_PER_INPUT;
        let order = ["write", "write", "claim", "tell"][(request % REQUESTS_PER_INPUT) as usize];
        let failure = format!(r#"{{"input":{input},"order":"{order}","why":"{why}"}}"#);
        push(&mut self.failures, &failure);
    }

    fn signal(&mut self, ctx: &mut Context, signal: Signal) {
        if signal.topic == "match.resumed" && signal.data.contains("restored") {
            self.begin_era(ctx);
        }
    }

    fn save(&self) -> Vec<u8> {
        let mut state = format!("{}\n{}\n{}\n", self.gaps, self.failures, self.mail);
        for seat in self.state.secrets.keys() {
            state += &format!("{seat} ");
        }
        state.push('\n');
        let numbers = [self.era, self.outputs, self.last_input.into(), self.is_fresh.into()];
        for number in numbers.into_iter().chain(self.open.iter().copied().map(u64::from)) {
            state += &format!("{number}\n");
        }
        state.into_bytes()
    }

    fn load(_ctx: &mut Context, setup: &Setup, saved: Saved) -> Result<Self, Refusal> {
        let mut lines = text(&saved.state).lines();
        let mut line = || lines.next().expect("`save` wrote it");
        let mut witness = Self {
            id: setup.match_id.clone(),
            gaps: line().into(),
            failures: line().into(),
            mail: line().into(),
            state: line().split_terminator(' ').fold(State::default(), |mut state, seat| {
                state.secrets.insert(Seat(number(seat) as u32), 0);
                state
            }),
            era: number(line()),
            outputs: number(line()),
            last_input: number(line()) as u32,
            is_fresh: number(line()) == 1,
            open: lines.map(|request| number(request) as u32).collect(),
            ballast: Vec::new(),
        };
        witness.show();
        Ok(witness)
    }
}

rookery_sdk::export!(Witness, state = state);
rookery_sdk::compact_heap!();

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_is_repeated_in_later_outputs_also_after_a_load() {
        let mut host = mock::Host::<Witness>::start(json!(null)).unwrap();
        let ana = host.join("ana").unwrap();
        host.message(ana, json!("1"));
        host.message(ana, json!("3"));
        host.save_and_load().unwrap();
        host.message(ana, json!("4 report"));
        let last = host.heard_json(ana).pop().unwrap();
        assert_eq!(last["gaps"], json!([{"after": 1, "came": 3, "begins_era": false}]));
        assert_eq!((&last["output"], &last["mail"]), (&json!(3), &json!([])));
    }
}
