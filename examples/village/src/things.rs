//! Items that lie in rooms and can be carried. An item is just an id. Its description is the shared content `items/<id>`, `{"name": "a
//! brass lantern", "text": "…"}`, which operators may change while the world runs. Until that is published, an item is described by its id.

use rookery_sdk::prelude::*;
use serde::{Deserialize, Serialize};

use crate::command::Unclear;
use crate::{Purpose, Village, list, tell};

/// The shared content collection that holds the item descriptions.
pub(crate) const COLLECTION: &str = "items";
/// The most items that a player can carry.
const CARRIED_MAX: usize = 12;

#[derive(Debug, Clone, PartialEq, Eq, Synced, Serialize, Deserialize)]
pub(crate) struct Description {
    name: String,
    #[serde(default)]
    #[sync(skip)]
    text: String,
}

impl Village {
    pub(crate) fn get(&mut self, ctx: &mut Context, seat: Seat, thing: &str) -> Result<(), Unclear> {
        let person = self.person(seat)?;
        if person.carried.len() >= CARRIED_MAX {
            return Err(Unclear("Your hands are full.".into()));
        }
        let (room, name) = (person.room.clone(), person.name.clone());
        let floor = self.floors.get(&room);
        let Some(at) = floor.and_then(|floor| self.find(floor, thing)) else {
            return Err(Unclear(format!("There is no {thing} here.")));
        };
        let item = self.floors.entry(room.clone()).or_default().remove(at);
        let called = self.name_of(&item);
        if let Some(person) = self.people.get_mut(&seat) {
            person.carried.push(item);
        }
        tell(ctx, seat, "got", &format!("You take {called}."));
        self.narrate(ctx, &room, Some(seat), &format!("{name} takes {called}."));
        Ok(())
    }

    pub(crate) fn put_down(&mut self, ctx: &mut Context, seat: Seat, thing: &str) -> Result<(), Unclear> {
        let person = self.person(seat)?;
        let (room, name) = (person.room.clone(), person.name.clone());
        let Some(at) = self.find(&person.carried, thing) else {
            return Err(Unclear(format!("You have no {thing}.")));
        };
        let Some(person) = self.people.get_mut(&seat) else {
            return Ok(());
        };
        let item = person.carried.remove(at);
        let called = self.name_of(&item);
        self.floors.entry(room.clone()).or_default().push(item);
        tell(ctx, seat, "dropped", &format!("You put down {called}."));
        self.narrate(ctx, &room, Some(seat), &format!("{name} puts down {called}."));
        Ok(())
    }

    pub(crate) fn inventory(&self, ctx: &mut Context, seat: Seat) -> Result<(), Unclear> {
        let carried: Vec<String> = self
            .person(seat)?
            .carried
            .iter()
            .map(|item| self.name_of(item))
            .collect();
        tell(ctx, seat, "inventory", &format!("You carry {}.", list(&carried)));
        Ok(())
    }

    pub(crate) fn examine(&self, ctx: &mut Context, seat: Seat, thing: &str) -> Result<(), Unclear> {
        let person = self.person(seat)?;
        let floor = self.floors.get(&person.room).map(Vec::as_slice).unwrap_or_default();
        let near = [floor, &person.carried];
        let found = near
            .iter()
            .find_map(|items| self.find(items, thing).map(|at| &items[at]));
        let Some(item) = found else {
            return Err(Unclear(format!("You see no {thing} here.")));
        };
        let line = match self.catalogue.get(item) {
            Some(description) if !description.text.is_empty() => format!("{}: {}", description.name, description.text),
            _ => format!("{}. There is nothing more to say about it yet.", self.name_of(item)),
        };
        tell(ctx, seat, "look", &line);
        Ok(())
    }

    pub(crate) fn name_of(&self, item: &str) -> String {
        match self.catalogue.get(item) {
            Some(description) => description.name.clone(),
            None => format!("a plain {item}"),
        }
    }

    /// Requests the missing descriptions of this zone's items. Earlier reads may have failed because the content was unpublished or the
    /// database was down.
    pub(crate) fn describe_unknown(&mut self, ctx: &mut Context) {
        let carried = self.people.values().flat_map(|person| &person.carried);
        let items: Vec<String> = self.floors.values().flatten().chain(carried).cloned().collect();
        self.describe(ctx, &items);
    }

    pub(crate) fn describe(&mut self, ctx: &mut Context, items: &[String]) {
        for item in items {
            let asked = Purpose::Describe { item: item.clone() };
            if !self.catalogue.contains_key(item) && !self.requests.values().any(|purpose| *purpose == asked) {
                let number = self.ask(asked);
                ctx.read_content(number, COLLECTION, item);
            }
        }
    }

    /// Reloads an item's description after its content has changed, if the item is in this zone.
    pub(crate) fn describe_again(&mut self, ctx: &mut Context, item: String) {
        self.catalogue.remove(&item);
        self.describe_unknown(ctx);
    }

    pub(crate) fn described(&mut self, ctx: &mut Context, item: String, outcome: Result<Vec<Entry>, Failure>) {
        let entry = outcome.ok().and_then(|entries| entries.into_iter().next());
        let Some(entry) = entry else {
            // Not published: asked again at the next upkeep.
            return;
        };
        match entry.data.json::<Description>() {
            Ok(description) => {
                self.catalogue.insert(item, description);
            }
            Err(error) => ctx.warn(&format!("items/{item} is not a description: {error}")),
        }
    }

    /// Returns the index of the item that `word` names, by its id or by a word of its name.
    fn find(&self, items: &[String], word: &str) -> Option<usize> {
        items.iter().position(|item| {
            item == word
                || self
                    .name_of(item)
                    .to_ascii_lowercase()
                    .split_whitespace()
                    .any(|part| part == word)
        })
    }
}
