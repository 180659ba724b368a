//! Tests that a match continues in a new process from nothing but its guest's memory snapshot and its `HostPart`. A thousand events
//! later it has had the same outputs and has the same bits in memory as the original.

use std::process::Command;

use super::super::IncludeRing;
use super::{
    Applied, COMMITTED, Candidate, HostPart, LastState, Match, Path, Play, Stage, candidate, candidates, check,
    random_events, random_script, read,
};
use crate::wasm::Image;
use crate::wasm::module::digest_of;

/// The environment variable that gives the child process the directory in which the parent has left a match.
const HANDED_OVER: &str = "ROOKERY_CONFORMANCE_MATCH";
/// The names of the files in the hand-over directory. The last, `PLAYED`, is the child process's result.
const COMPONENT: &str = "component.wasm";
const IMAGE: &str = "image";
const PART: &str = "part";
const REST: &str = "script";
const PLAYED: &str = "played";

#[test]
fn a_match_goes_on_in_a_new_process_as_if_nothing_had_happened() {
    if let Some(dir) = std::env::var_os(HANDED_OVER) {
        return go_on_in_the_new_process(Path::new(&dir));
    }
    for (index, candidate) in candidates().iter().enumerate() {
        let Candidate { language, module, .. } = candidate;
        // Matches that cannot be captured continue by `save` and `load`, which another test covers. The committed
        // components can be captured.
        if let Err(reason) = module.captures() {
            assert!(index >= COMMITTED.len(), "{language}: {reason}");
            println!("{language} goes on by save and load alone: {reason}");
            continue;
        }
        println!("{language} goes on by its image");
        let mut play = Play::of(module, module);
        play.run(&random_script(11, 300));
        play.run("> say ~0 keep a line that outlives its process\n> say ~0 grow 300000\n");
        let rest = random_events(12, 1_000);
        let dir = tempfile::tempdir().unwrap();
        hand_over(candidate, &mut play, &rest, dir.path());
        let module = module_path!().split_once("::").unwrap().1;
        let output = Command::new(std::env::current_exe().unwrap())
            .args([
                "--exact",
                &format!("{module}::a_match_goes_on_in_a_new_process_as_if_nothing_had_happened"),
                "--nocapture",
            ])
            .env(HANDED_OVER, dir.path())
            .output()
            .unwrap();
        assert!(
            output.status.success(),
            "{language}: {}{}",
            String::from_utf8_lossy(&output.stdout),
            String::from_utf8_lossy(&output.stderr)
        );
        let played = String::from_utf8(read(&dir.path().join(PLAYED))).unwrap();
        check(language, &played, &play.rest(&rest));
    }
}

fn hand_over(candidate: &Candidate, play: &mut Play<'_>, rest: &str, dir: &Path) {
    let game = &mut play.stage().game;
    let image = game.image(None).unwrap();
    for (file, bytes) in [
        (COMPONENT, candidate.component.clone()),
        (IMAGE, image.encode()),
        (PART, game.encode_part(IncludeRing::Yes).to_vec()),
        (REST, rest.as_bytes().to_vec()),
    ] {
        std::fs::write(dir.join(file), bytes).unwrap();
    }
}

/// The child process's half of the hand-over test: continues the match in `dir`, and writes its transcript there.
fn go_on_in_the_new_process(dir: &Path) {
    let left = |file: &str| read(&dir.join(file));
    let Candidate { module, .. } = candidate(left(COMPONENT));
    let part = HostPart::decode(&left(PART)).unwrap();
    let image = Image::decode(&left(IMAGE)).unwrap();
    let mut play = Play::of(&module, &module);
    play.last_state = LastState::of(&part);
    play.stage = Some(Stage {
        now_ms: part.now_ms,
        game: Match::from_image(&module, part, &image).unwrap(),
        last: Applied::default(),
    });
    let played = play.rest(&String::from_utf8(left(REST)).unwrap());
    std::fs::write(dir.join(PLAYED), played).unwrap();
}

impl Play<'_> {
    /// Continues the match with `script`. Returns the transcript, followed by the hashes of the final memory snapshot and `HostPart`.
    fn rest(&mut self, script: &str) -> String {
        self.transcript.clear();
        self.run(script);
        let game = &mut self.stage().game;
        let image = game.image(None).unwrap().hash();
        let part = digest_of(&game.encode_part(IncludeRing::Yes));
        format!("{}image {image}\npart {part}\n", self.transcript)
    }
}
