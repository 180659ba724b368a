//! The published state of a match: the newest value of each key, for everyone or for one seat. Gateways keep track of
//! which client has which value.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use rookery_protocol::Seat;
use rookery_protocol::output::PublishedValue;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

type Values = BTreeMap<Arc<str>, PublishedValue>;

/// Keys and their newest values. A seat is present only while it has values of its own.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Published {
    everyone: Values,
    by_seat: BTreeMap<Seat, Values>,
    keys: usize,
    bytes: usize,
}

impl Published {
    /// Sets or removes the value of a key. Returns the key as it is stored and the previous value.
    pub(crate) fn put(
        &mut self,
        to: Option<Seat>,
        key: &str,
        data: Option<Bytes>,
    ) -> (Arc<str>, Option<PublishedValue>) {
        let Some(data) = data else {
            return match self.remove(to, key) {
                Some(was) => (was.key.clone(), Some(was)),
                None => (key.into(), None),
            };
        };
        let values = match to {
            None => &mut self.everyone,
            Some(seat) => self.by_seat.entry(seat).or_default(),
        };
        self.bytes += data.len();
        if let Some(value) = values.get_mut(key) {
            // The new value gets its number when the event is committed. Until then it has that of the previous value.
            let new = PublishedValue { data, ..value.clone() };
            let was = std::mem::replace(value, new);
            self.bytes -= was.data.len();
            return (was.key.clone(), Some(was));
        }
        let key: Arc<str> = key.into();
        self.keys += 1;
        self.bytes += key.len();
        values.insert(
            key.clone(),
            PublishedValue {
                key: key.clone(),
                seq: 0,
                at_ms: 0,
                data,
            },
        );
        (key, None)
    }

    /// Restores what [`put`](Self::put) replaced.
    pub fn restore(&mut self, to: Option<Seat>, key: &Arc<str>, was: Option<PublishedValue>) {
        self.remove(to, key);
        if let Some(was) = was {
            self.keys += 1;
            self.bytes += key.len() + was.data.len();
            self.values_mut(to).insert(key.clone(), was);
        }
    }

    /// Sets the output number and time of a published value, once they are known. Returns the number of the output that it supersedes.
    pub(crate) fn set_seq(&mut self, to: Option<Seat>, key: &str, seq: u64, at_ms: u64) -> Option<u64> {
        let values = match to {
            None => &mut self.everyone,
            Some(seat) => self.by_seat.get_mut(&seat)?,
        };
        let value = values.get_mut(key)?;
        let was = std::mem::replace(&mut value.seq, seq);
        value.at_ms = at_ms;
        (was != 0).then_some(was)
    }

    /// All values, each with the seat that it is for.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (Option<Seat>, &PublishedValue)> {
        let by_seat = self.by_seat.iter();
        let own = by_seat.flat_map(|(seat, values)| values.values().map(|value| (Some(*seat), value)));
        self.everyone.values().map(|value| (None, value)).chain(own)
    }

    /// The values that a seat may see, in key order. If a key has a value for everyone and one for the seat, the seat's
    /// comes second.
    pub fn visible(&self, seat: Seat) -> impl Iterator<Item = &PublishedValue> {
        let mut everyone = self.everyone.values().peekable();
        let mut own = self
            .by_seat
            .get(&seat)
            .into_iter()
            .flat_map(BTreeMap::values)
            .peekable();
        std::iter::from_fn(move || match (everyone.peek(), own.peek()) {
            (Some(shared), Some(private)) if private.key < shared.key => own.next(),
            (Some(_), _) => everyone.next(),
            (None, _) => own.next(),
        })
    }

    /// Removes all values for this seat alone.
    pub fn remove_seat(&mut self, seat: Seat) {
        for value in self.by_seat.remove(&seat).into_iter().flat_map(BTreeMap::into_values) {
            self.keys -= 1;
            self.bytes -= value.key.len() + value.data.len();
        }
    }

    /// The value of a key.
    pub(crate) fn get(&self, to: Option<Seat>, key: &str) -> Option<&PublishedValue> {
        match to {
            None => self.everyone.get(key),
            Some(seat) => self.by_seat.get(&seat)?.get(key),
        }
    }

    pub(crate) fn keys(&self) -> usize {
        self.keys
    }

    /// The size of all keys and values.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    fn values_mut(&mut self, to: Option<Seat>) -> &mut Values {
        match to {
            None => &mut self.everyone,
            Some(seat) => self.by_seat.entry(seat).or_default(),
        }
    }

    fn remove(&mut self, to: Option<Seat>, key: &str) -> Option<PublishedValue> {
        let was = match to {
            None => self.everyone.remove(key),
            Some(seat) => {
                let values = self.by_seat.get_mut(&seat)?;
                let was = values.remove(key);
                if values.is_empty() {
                    self.by_seat.remove(&seat);
                }
                was
            }
        }?;
        self.keys -= 1;
        self.bytes -= was.key.len() + was.data.len();
        Some(was)
    }
}

impl Serialize for Published {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let flat = |values: &Values| values.values().cloned().collect::<Vec<_>>();
        let everyone = flat(&self.everyone);
        let own: BTreeMap<Seat, Vec<PublishedValue>> = self.by_seat.iter().map(|(seat, v)| (*seat, flat(v))).collect();
        (everyone, own).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Published {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (everyone, own): (Vec<PublishedValue>, BTreeMap<Seat, Vec<PublishedValue>>) =
            Deserialize::deserialize(deserializer)?;
        let mut published = Self::default();
        let flat = own
            .into_iter()
            .flat_map(|(seat, values)| values.into_iter().map(move |v| (Some(seat), v)));
        for (to, value) in everyone.into_iter().map(|value| (None, value)).chain(flat) {
            let key = value.key.clone();
            published.restore(to, &key, Some(value));
        }
        Ok(published)
    }
}
