//! Tests of watchers: clients without a seat that share one viewer and can join at any time.

use std::collections::{BTreeMap, BTreeSet};

use rookery_state::wire::Frame;
use rookery_state::{Mirror, Replica, Sight, Viewer};

use super::simulation::seeds;
use super::world::{Dice, World};

/// A seat number that no test world uses.
const STRANGER: u32 = 9_999;

fn read(mirror: &mut Mirror, frame: &[u8]) {
    let frame = Frame::read(frame).unwrap();
    mirror.apply(frame.kind.unwrap(), frame.body).unwrap();
}

#[test]
fn all_who_share_a_viewer_have_exactly_what_its_seat_may_see() {
    let mut on_the_edge = 0;
    for (seed, seat) in seeds().flat_map(|seed| [(seed, Some(1 + seed as u32 % 6)), (seed, None)]) {
        let mut dice = Dice::new(seed);
        let mut world = World::new(&mut dice);
        let mut owner = Replica::new(world.schema.clone());
        let (mut replica, mut sight) = (Replica::from_snapshot(&owner.snapshot()).unwrap(), Sight::default());
        let (mut viewer, mut mirrors, mut had) = (Viewer::new(0, 0), Vec::new(), BTreeSet::new());
        for seq in 1..80 {
            world.change(&mut dice);
            let step = owner.commit(
                &world.puts(None),
                [(1, seq)].into_iter(),
                (seq, seq * 50),
                &mut Vec::new(),
            );
            replica.follow(&step.unwrap()).unwrap();
            if let Some(frame) = viewer.frame_of(seat, &replica, &mut sight) {
                mirrors.iter_mut().for_each(|mirror| read(mirror, frame));
            }
            if dice.one_in(5) {
                mirrors.insert(0, Mirror::new(world.schema.clone()));
                mirrors.truncate(3);
                read(&mut mirrors[0], viewer.restate(&replica, &mut sight));
            }
            had.retain(|id| world.rows.contains_key(id));
            had = world.visible(seat.unwrap_or(STRANGER), &had);
            let may_see: BTreeMap<_, _> = had.iter().map(|id| (id.clone(), world.fields(id))).collect();
            for mirror in &mirrors {
                let ids = (0..world.schema.tables().len())
                    .flat_map(|table| mirror.keys(table).map(move |keys| (table, keys)));
                let has: BTreeMap<_, _> = ids
                    .map(|id| (id.clone(), mirror.fields(id.0, &id.1).unwrap()))
                    .collect();
                assert_eq!(has, may_see, "seed {seed}, seat {seat:?}, step {seq}");
            }
            let widest = world.visible(seat.unwrap_or(STRANGER), &world.rows.keys().cloned().collect());
            let is_same = Viewer::widest(seat, &replica, &mut sight).has_rows_of(&viewer, &replica);
            assert_eq!(is_same, widest == had, "seed {seed}, step {seq}");
            on_the_edge += usize::from(!is_same);
        }
    }
    assert!(on_the_edge > 0);
}
