//! Simulates synced state with an owner, two gateways and six clients. Rows come and go, steps are lost, clients stall and resume, the
//! owner is replaced by its backup, and the schema changes. After every frame, a client must have exactly the rows that the test's model
//! lets it see.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rookery_state::wire::{self, Frame, Kind};
use rookery_state::{ChangeKind, Key, Mirror, Replica, Schema, Sight, StepError, Viewer};
use serde::Deserialize;
use serde::de::value::{BytesDeserializer, Error};
use serde_json::Value;

use super::world::{Dice, RowId, World};

const SEATS: u32 = 6;
const MATCH: &str = "01ARZ3NDEKTSV4RRFFQ69G5FAV";

struct Gateway {
    replica: Replica,
    sight: Sight,
}

impl Gateway {
    fn of(owner: &Replica) -> Gateway {
        Gateway {
            replica: Replica::from_snapshot(&owner.snapshot()).unwrap(),
            sight: Sight::default(),
        }
    }
}

pub(crate) struct Client {
    seat: u32,
    gateway: usize,
    viewer: Option<Viewer>,
    stalled_for: usize,
    pub(crate) mirror: Option<Mirror>,
    /// The rows that the client is expected to have, except those that have since been removed or replaced.
    had: BTreeSet<RowId>,
    /// The client's rows, rebuilt only from the changes that were reported to it.
    reported: BTreeMap<(Arc<str>, Vec<Key>), Value>,
    /// The frames of the last step.
    pub(crate) frames: Vec<Vec<u8>>,
}

pub(crate) struct Simulation {
    dice: Dice,
    world: World,
    owner: Replica,
    gateways: [Gateway; 2],
    pub(crate) clients: Vec<Client>,
    inputs: BTreeMap<u32, u64>,
    moment: (u64, u64),
    kinds: [usize; 5],
}

impl Client {
    fn new(seat: u32) -> Client {
        Client {
            seat,
            gateway: seat as usize % 2,
            viewer: None,
            stalled_for: 0,
            mirror: None,
            had: BTreeSet::new(),
            reported: BTreeMap::new(),
            frames: Vec::new(),
        }
    }

    fn serve(&mut self, gateway: &mut Gateway, world: &World) {
        let channel = u64::from(self.seat) * 5;
        let viewer = self.viewer.get_or_insert_with(|| {
            self.had.clear();
            (self.frames).push(wire::schema_frame(channel, MATCH, gateway.replica.schema().text()));
            Viewer::new(self.seat, channel)
        });
        (self.frames).extend(viewer.frame(&gateway.replica, &mut gateway.sight).map(<[u8]>::to_vec));
        for bytes in self.frames.clone() {
            self.read(Frame::read(&bytes).unwrap());
        }
        self.had = world.visible(self.seat, &self.had);
        let mirror = self.mirror.as_ref().unwrap();
        let ids = (0..world.schema.tables().len()).flat_map(|table| mirror.keys(table).map(move |keys| (table, keys)));
        let has: BTreeMap<_, _> = ids
            .map(|id| (id.clone(), mirror.fields(id.0, &id.1).unwrap()))
            .collect();
        let may_see: BTreeMap<_, _> = self.had.iter().map(|id| (id.clone(), world.fields(id))).collect();
        assert_eq!(has, may_see, "seat {}", self.seat);
        assert_eq!(Some(mirror.n()), gateway.replica.input_of(self.seat));
        let name = |table: usize| Arc::from(world.schema.tables()[table].name.as_str());
        let named = has
            .into_iter()
            .map(|((table, keys), fields)| ((name(table), keys), fields));
        assert_eq!(self.reported, named.collect(), "the changes that were reported");
    }

    fn read(&mut self, frame: Frame<'_>) {
        if frame.kind == Some(Kind::Schema) {
            let schema = Arc::new(Schema::parse(frame.schema().unwrap().1).unwrap());
            return (self.mirror.get_or_insert_with(|| Mirror::new(schema.clone()))).set_schema(schema);
        }
        let mirror = self.mirror.as_mut().unwrap();
        for change in mirror.apply(frame.kind.unwrap(), frame.body).unwrap() {
            let tables = mirror.schema().tables().iter().enumerate();
            let mut named = tables.filter(|(_, table)| table.name == *change.table);
            let now = named.find_map(|(table, _)| mirror.fields(table, &change.keys));
            let id = (change.table, change.keys);
            match change.kind {
                ChangeKind::Added => assert_eq!(self.reported.insert(id, now.unwrap()), None),
                ChangeKind::Removed { before } => assert_eq!(self.reported.remove(&id), Some(before)),
                ChangeKind::Changed { before } => {
                    assert_ne!(now.as_ref(), Some(&before), "only real changes are reported");
                    assert_eq!(self.reported.insert(id, now.unwrap()), Some(before));
                }
            }
        }
    }
}

impl Simulation {
    pub(crate) fn new(seed: u64) -> Simulation {
        let mut dice = Dice::new(seed);
        let world = World::new(&mut dice);
        let owner = Replica::new(world.schema.clone());
        Simulation {
            gateways: [Gateway::of(&owner), Gateway::of(&owner)],
            clients: (1..=SEATS).map(Client::new).collect(),
            inputs: (1..=SEATS).map(|seat| (seat, 0)).collect(),
            moment: (0, 0),
            kinds: [0; 5],
            dice,
            world,
            owner,
        }
    }

    pub(crate) fn step(&mut self) {
        let dice = &mut self.dice;
        self.world.change(dice);
        self.inputs.values_mut().for_each(|n| *n += u64::from(dice.one_in(5)));
        self.moment = (
            self.moment.0 + 1 + dice.below(3) as u64,
            self.moment.1 + 49 + dice.below(3) as u64,
        );
        if dice.one_in(70) {
            self.world.upgrade();
            self.owner = Replica::new(self.world.schema.clone());
        }
        let puts = self.world.puts(dice.one_in(8).then_some(dice));
        let mut faults = Vec::new();
        let mut commit =
            |owner: &mut Replica| owner.commit(&puts, self.inputs.clone().into_iter(), self.moment, &mut faults);
        let successor = self.dice.one_in(25).then(|| encoded_and_decoded(&self.owner));
        let step = commit(&mut self.owner);
        if let Some(mut successor) = successor {
            assert_eq!(commit(&mut successor), step, "a copy makes the same step");
            assert_eq!(successor, self.owner);
            self.owner = successor;
        }
        assert_eq!(faults, []);
        self.clients.iter_mut().for_each(|client| client.frames.clear());
        if let Some(step) = step {
            (0..2).for_each(|gateway| self.pass_on(gateway, &step));
        }
    }

    fn pass_on(&mut self, index: usize, step: &[u8]) {
        let (gateway, dice) = (&mut self.gateways[index], &mut self.dice);
        let mut clients: Vec<_> = self
            .clients
            .iter_mut()
            .filter(|client| client.gateway == index)
            .collect();
        for client in &mut clients {
            client.had.retain(|id| self.world.rows.contains_key(id));
            client.stalled_for = client.stalled_for.saturating_sub(1);
            if dice.one_in(25) {
                client.stalled_for = 1 + dice.below(12);
            }
            if let Some(viewer) = client.viewer.as_mut().filter(|_| client.stalled_for > 0) {
                viewer.pause(&gateway.replica);
            }
        }
        if dice.one_in(60) {
            return;
        }
        let is_same_schema = gateway.replica.schema() == self.owner.schema();
        match gateway.replica.follow(step) {
            Ok(()) if is_same_schema => assert_eq!(gateway.replica.snapshot(), self.owner.snapshot()),
            followed => {
                assert!(followed == Err(StepError::Gap) || !is_same_schema, "{followed:?}");
                *gateway = Gateway::of(&self.owner);
                clients.iter_mut().for_each(|client| client.viewer = None);
            }
        }
        for client in clients.into_iter().filter(|client| client.stalled_for == 0) {
            client.serve(gateway, &self.world);
            for frame in &client.frames {
                self.kinds[Frame::read(frame).unwrap().kind.unwrap() as usize] += 1;
            }
            if index == 1 && dice.one_in(50) {
                (client.gateway, client.viewer) = (0, None);
            }
        }
    }
}

/// Serializes and deserializes a replica, as happens when a match's state is sent to another node.
pub(crate) fn encoded_and_decoded(replica: &Replica) -> Replica {
    let bytes: Vec<u8> = serde_json::from_value(serde_json::to_value(replica).unwrap()).unwrap();
    Replica::deserialize(BytesDeserializer::<Error>::new(&bytes)).unwrap()
}

pub(crate) fn seeds() -> std::ops::Range<u64> {
    0..std::env::var("ROOKERY_SEEDS").map_or(30, |seeds| seeds.parse().unwrap())
}

#[test]
fn after_every_frame_a_client_has_exactly_what_its_seat_may_see() {
    let mut kinds = [0; 5];
    for seed in seeds() {
        println!("seed {seed}");
        let mut simulation = Simulation::new(seed);
        (0..150).for_each(|_| simulation.step());
        (0..5).for_each(|kind| kinds[kind] += simulation.kinds[kind]);
    }
    println!("frames by kind: {kinds:?}");
    assert!(kinds.iter().all(|count| *count > 100), "{kinds:?}");
}

/// Runs a twin of the match that has only the rows that one seat may see, written in another order. That seat's frames must be identical in
/// both, so they leak nothing hidden: no value, earlier position, order or count.
#[test]
fn no_bit_of_a_frame_depends_on_anything_that_is_hidden() {
    for seed in seeds() {
        let (mut dice, seat) = (Dice::new(seed), 1 + seed as u32 % SEATS);
        let (mut world, mut visible, mut hidden) = (World::new(&mut dice), BTreeSet::new(), 0);
        let mut twins = [(); 2].map(|()| {
            let owner = Replica::new(world.schema.clone());
            (Gateway::of(&owner), owner, Viewer::new(seat, 0))
        });
        for tick in 1..150 {
            world.change(&mut dice);
            visible.retain(|id| world.rows.contains_key(id));
            visible = world.visible(seat, &visible);
            let censored = world.censored(&visible);
            hidden += world.rows.len() - censored.rows.len();
            let puts = [world.puts(Some(&mut dice)), censored.puts(None)];
            let frames = twins.iter_mut().zip(puts).map(|((gateway, owner, viewer), puts)| {
                // Another seat's inputs make each tick a step in both.
                let inputs = [(seat, 0), (99, tick)].into_iter();
                let step = owner.commit(&puts, inputs, (tick, tick * 50), &mut Vec::new());
                gateway.replica.follow(&step.unwrap()).unwrap();
                viewer.frame(&gateway.replica, &mut gateway.sight).map(<[u8]>::to_vec)
            });
            let frames: Vec<_> = frames.collect();
            assert_eq!(frames[0], frames[1], "seed {seed}, tick {tick}");
        }
        println!("seed {seed}: {hidden} hidden rows");
    }
}
