//! Answers read-only requests from memory, fetching the same rows as the database's queries would. Every rank is exact. A player's display
//! name is the name that the test uses in place of their id.

use std::collections::BTreeMap;

use rookery_protocol::PlayerId;
use rookery_protocol::client::{JsonText, LeaderboardEntry, LeaderboardPage, Relation, RelationState};
use serde_json::json;

use super::{Memory, NAMESPACE};
use crate::boards::{self, Board};
use crate::commit::Seen;
use crate::lists::{Part, Side, Span};
use crate::op::Rejection;
use crate::relations::{Link, Target};
use crate::requests::{self, COUNTERS_MAX, Paging, Query, Read, Shown, View, json_of};

impl Memory {
    /// Answers a read-only request with its result as JSON. Adds what it read to `seen`, the read set on which a function's commit depends.
    pub fn read(&mut self, json: &str, seen: &mut Vec<Seen>) -> Result<String, Rejection> {
        let read = Read::parse(NAMESPACE, json, &mut self.players.reader())?;
        let (counters, graph) = (&self.subjects.counters, &self.subjects.social.graph);
        Ok(match read {
            Read::Get(key) => requests::value(self.value(&key), key, seen),
            Read::Scan(asked) => {
                let rows = self.values(&asked.prefix);
                asked.answer(rows.filter(|row| Some(&row.key) > asked.cursor.as_ref()), seen)
            }
            Read::Content { collection, key } => {
                let item = self.content(collection.clone(), key.clone());
                requests::content(item, collection, key, seen)
            }
            Read::Counter { owner, name } => {
                let counter = counters.get(&[NAMESPACE.to_owned(), owner.clone(), name.clone()]);
                requests::counter(counter.value, owner, name, seen)
            }
            Read::Counters { owner } => {
                let own = counters.draft.rows().iter().filter(|([_, of, _], _)| *of == owner);
                let own: BTreeMap<_, _> = own.map(|([.., name], counter)| (name.clone(), counter.value)).collect();
                requests::counters(&own, own.len() > COUNTERS_MAX as usize, &owner, seen)?
            }
            Read::Leaderboard(query) => json_of(&self.board_page(&query, seen)?),
            Read::Scores(asked) => {
                let board = self.board(&asked.board)?;
                let ranking = asked.ranking(&board, self.queue.running_due_ms())?;
                let score = |owner: &String| {
                    let held = self.subjects.scores.get(&ranking.seen(owner, None).key_in(NAMESPACE));
                    held.map(|held| held.score).or(board.definition.initial)
                };
                asked.answer(&ranking, &Vec::from_iter(asked.owners.iter().map(score)), seen)
            }
            Read::Relations(player, kind, paging) => {
                seen.push(self.seen_relations(Side::Player(player, kind)));
                let links = graph.links();
                let own = links.filter(|(of, target, _)| *of == player && target.kind() == kind);
                self.relation_page(own, paging, |relation| relation.group.clone())
            }
            Read::Members(group, shown, paging) => {
                graph.group(group).ok_or_else(requests::no_group)?;
                seen.push(self.seen_relations(shown.side(group)));
                let players = graph.players_of(group);
                let players = players.filter(|(player, _)| !matches!(shown, Shown::One(one) if one != *player));
                let links = players.map(|(player, link)| (player, Target::Group(group), link));
                self.relation_page(links, paging, |_| None)
            }
        })
    }

    /// Returns the condition that a whole list of relations is unchanged. A page is no range of ids here, since it is sorted by names.
    fn seen_relations(&self, side: Side) -> Seen {
        Seen::List(self.subjects.list(NAMESPACE, Part::Relations(side, Span::default())))
    }

    fn board(&self, name: &str) -> Result<Board, Rejection> {
        boards::check_name(name)?;
        let board = self
            .subjects
            .scores
            .boards
            .get(&(NAMESPACE.to_owned(), name.to_owned()));
        let board = board.ok_or_else(|| boards::not_found(NAMESPACE, name))?.clone();
        let now_ms = self.queue.now_ms() as i64;
        Ok(Board { now_ms, ..board })
    }

    fn board_page(&self, query: &Query, seen: &mut Vec<Seen>) -> Result<LeaderboardPage, Rejection> {
        let ((limit, _), board) = (query.check()?, self.board(&query.board)?);
        let (ranking, from) = query.start(&board, self.queue.running_due_ms())?;
        let (places, rows) = (ranking.places(), self.subjects.scores.draft.rows().iter());
        let mut rows = Vec::from_iter(rows.filter_map(|((_, _, owner, ..), score)| Some((owner, score.as_ref()?))));
        rows.retain(|(_, score)| places.contains(&score.place));
        rows.sort_by(|(_, one), (_, other)| one.place.cmp(&other.place));
        let mut first = rows.partition_point(|(_, score)| score.place < from);
        let mut among = None;
        match &query.view {
            View::Top { .. } => {}
            View::Around(own) => {
                let own = rows.iter().position(|(owner, _)| *owner == own);
                first = own.map_or(rows.len(), |own| boards::around(own, rows.len(), limit).start);
            }
            View::Among(owners) => among = Some(owners.clone()),
            View::Friends(player) => {
                let links = self.subjects.social.graph.links();
                let own = links.filter(|(_, target, link)| {
                    *target == Target::Friend(*player) && link.state == RelationState::Active
                });
                let friends = own.map(|(friend, ..)| friend).chain([*player]);
                among = Some(friends.map(|friend| self.players.name(friend).to_owned()).collect());
                seen.push(self.seen_relations(Side::Friends(*player)));
            }
        }
        rows.retain(|(owner, _)| among.as_ref().is_none_or(|owners| owners.contains(owner)));
        let entries = (1..).zip(&rows).skip(first).take(limit as usize);
        let entries = entries.map(|(rank, (owner, score))| LeaderboardEntry {
            owner: (*owner).clone(),
            name: Some((*owner).clone()),
            score: score.score,
            rank,
            estimated: false,
            at: score.at_ms as u64,
            data: score.data.as_deref().and_then(JsonText::new),
        });
        let has_more = matches!(query.view, View::Top { .. }) && first + (limit as usize) < rows.len();
        let page = ranking.page(entries.collect(), has_more);
        seen.push(query.seen((ranking, from), among, &page)?);
        Ok(page)
    }

    /// Returns a page of relations as JSON, sorted by `key`. Where `key` returns `None`, the player's name is the sort key.
    fn relation_page(
        &self,
        links: impl Iterator<Item = (PlayerId, Target, Link)>,
        paging: Paging,
        key: fn(&Relation) -> Option<String>,
    ) -> String {
        let ((after, limit), mut rows) = (paging.bounds(), BTreeMap::new());
        for (player, target, link) in links.filter(|(.., link)| link.state != RelationState::None) {
            let mut relation = link.relation(player, target);
            let group = target.group().and_then(|id| self.subjects.social.graph.group(id));
            relation.group_name = group.map(|group| group.name.clone());
            let (name, mut row) = (self.players.name(relation.player), json!(relation));
            (row["player"], row["name"]) = (name.into(), name.into());
            rows.insert(key(&relation).unwrap_or(name.to_owned()), row);
        }
        let mut rest = rows.iter().filter(|(key, _)| **key > after);
        let (keys, relations): (Vec<_>, Vec<_>) = rest.by_ref().take(limit as usize).unzip();
        let mut page = json!({ "relations": relations });
        if rest.next().is_some() {
            page["cursor"] = json!(keys.last());
        }
        page.to_string()
    }
}
