//! Decides whether the cluster can reach a joining node. No IO.
//!
//! The node is reachable if its configured address leads to it, and it is connected to more than half of the members that serve players. So
//! one broken link in a larger cluster does not keep it out.
#![deny(clippy::disallowed_methods)]

use crate::identity::NodeId;
use crate::own_address::Verdict;

/// Whether the other members can reach this node. It is tracked until the node first announces that it is ready.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reach {
    /// Reachability is not known yet: the dials that decide it are still running.
    Unknown,
    /// The other members can reach this node, or there are no other members.
    Reached,
    /// The other members cannot reach this node. The text gives the cause and the remedy.
    Unreached(String),
}

/// The state of this node's connection to one member, or to a node just learned of through gossip.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Tie {
    Connected,
    /// The first dial is under way.
    Dialling,
    Failed(String),
}

/// Decides whether this node is reachable, from its advertised address's check and its connections to the other ready nodes, `serving`.
pub(crate) fn judge(advertised: &Verdict, serving: &[(NodeId, Tie)]) -> Reach {
    let count = |wanted: &Tie| serving.iter().filter(|(_, tie)| tie == wanted).count();
    let (connected, dialling) = (count(&Tie::Connected), count(&Tie::Dialling));
    let failed = serving.iter().find_map(|(node, tie)| match tie {
        Tie::Failed(why) => Some((node, why)),
        Tie::Connected | Tie::Dialling => None,
    });
    match (advertised, failed) {
        (Verdict::Wrong(why), _) => Reach::Unreached(why.clone()),
        (_, Some((node, why))) if (connected + dialling) * 2 <= serving.len() => Reach::Unreached(format!(
            "this node is connected to {connected} of the {} nodes that serve players, and not to {node}: {why}",
            serving.len()
        )),
        (Verdict::Fine, _) if serving.is_empty() || connected * 2 > serving.len() => Reach::Reached,
        (Verdict::Fine | Verdict::Unknown, _) => Reach::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Calls `judge` with one letter of `ties` per node: `c` is connected, `d` is dialling, any other has failed.
    fn check(advertised: Verdict, ties: &str) -> Reach {
        let tie = |letter| match letter {
            'c' => Tie::Connected,
            'd' => Tie::Dialling,
            _ => Tie::Failed("silent".into()),
        };
        let serving: Vec<_> = ties.chars().map(|letter| ("n".parse().unwrap(), tie(letter))).collect();
        judge(&advertised, &serving)
    }

    #[test]
    fn a_newcomer_needs_its_address_and_most_of_the_serving_nodes() {
        for ties in ["", "c", "ccf", "ccd"] {
            assert_eq!(check(Verdict::Fine, ties), Reach::Reached, "{ties}");
            assert_eq!(check(Verdict::Unknown, ties), Reach::Unknown, "{ties}");
            assert_eq!(
                check(Verdict::Wrong("why".into()), ties),
                Reach::Unreached("why".into())
            );
        }
        assert_eq!(check(Verdict::Fine, "cdf"), Reach::Unknown);
        let why = "this node is connected to 1 of the 2 nodes that serve players, and not to n: silent";
        assert_eq!(check(Verdict::Fine, "cf"), Reach::Unreached(why.into()));
    }
}
