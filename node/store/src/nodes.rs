//! Manages the `nodes` table: each node's current generation (one run of its process), and when it last renewed its row.
//!
//! Generations are issued by the database, so that they rise with every start regardless of a machine's clock.

use rookery_boxed::boxed;
pub use rookery_protocol::NodeLife;
use rookery_protocol::NodeName;

use super::sql::{Row, Sql, args};
use super::{Store, StoreError};

/// What a node registers when it starts.
#[derive(Debug, Clone)]
pub struct Registration {
    pub name: NodeName,
    /// The URL or address for clients.
    pub client: String,
    pub peer: String,
    pub version: String,
}

/// A node's row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeRow {
    pub life: NodeLife,
    pub client: String,
    pub peer: String,
    pub version: String,
    pub registered_at_ms: u64,
    /// When the node last renewed its row, by the database's clock. 0 if it shut down cleanly or was declared dead.
    pub renewed_at_ms: u64,
    /// How long ago the node renewed its row, by the database's clock.
    pub silent_ms: u64,
}

const REGISTER: Sql = Sql {
    sqlite: "insert into nodes (name, generation, client, peer, version, registered_at, renewed_at)
             select $1, now_ms, $2, $3, $4, now_ms, now_ms from clock where true
             on conflict (name) do update set
                 generation = max(excluded.generation, nodes.generation + 1), client = excluded.client,
                 peer = excluded.peer, version = excluded.version, registered_at = excluded.registered_at,
                 renewed_at = excluded.renewed_at,
            renewal = 0, report = null, votes = '[]', given_up_at = null
        returning generation",
    postgres: "insert into nodes (name, generation, client, peer, version, registered_at, renewed_at)
               select $1, now_ms, $2, $3, $4, now_ms, now_ms from clock
               on conflict (name) do update set
                   generation = greatest(excluded.generation, nodes.generation + 1), client = excluded.client,
                   peer = excluded.peer, version = excluded.version, registered_at = excluded.registered_at,
                   renewed_at = excluded.renewed_at,
            renewal = 0, report = null, votes = '[]', given_up_at = null
        returning generation",
};

const RENEW: Sql = Sql::both(
    "update nodes set renewed_at = (select now_ms from clock) where name = $1 and generation = $2 returning name",
);

/// Ends a node's current generation at once by incrementing it. A renewal that is still in flight then finds the node superseded.
const RELEASE: Sql = Sql::both(
    "update nodes set generation = generation + 1, renewed_at = 0 where name = $1 and generation = $2 returning name",
);

/// Declares a node dead by advancing its generation to one that no process has. If the node is alive after all, it finds itself superseded.
const FORGET: Sql = Sql::both(
    "update nodes set generation = generation + 1, renewed_at = 0 where name = $1 returning generation - 1 as forgotten",
);

macro_rules! select {
    ($rest:literal) => {
        concat!(
            "select name, generation, client, peer, version, registered_at, renewed_at,
                 (select now_ms from clock) - renewed_at as silent from nodes ",
            $rest
        )
    };
}

pub(crate) const LIST: Sql = Sql::both(select!("order by name"));

const READ: Sql = Sql::both(select!("where name = $1"));

#[boxed]
impl Store {
    /// Registers a new run of a node's process, and returns its generation, which is higher than all earlier ones.
    pub async fn register_node(&self, registration: &Registration) -> Result<u64, StoreError> {
        let Registration {
            name,
            client,
            peer,
            version,
        } = registration;
        let args = args![name.as_str(), client.as_str(), peer.as_str(), version.as_str()];
        self.write("register_node", async |transaction| {
            let row = transaction.row(&REGISTER, args).await?;
            row.ok_or(StoreError::Damaged { column: "generation" })?
                .unsigned("generation")
        })
        .await
    }

    /// Renews a node's row. Returns false if this process is superseded: another generation of the node is registered, or the row is gone.
    pub async fn renew_node(&self, life: &NodeLife) -> Result<bool, StoreError> {
        let args = args![life.name.as_str(), life.generation];
        self.write_renewal(&RENEW, args).await
    }

    /// Ends a node process's registration and its lease. The node must send no more output, and other nodes may take over its matches.
    pub async fn release_node(&self, life: &NodeLife) -> Result<(), StoreError> {
        let args = args![life.name.as_str(), life.generation];
        self.write("release_node", async |transaction| {
            transaction.row(&RELEASE, args).await.map(|_| ())
        })
        .await
    }

    /// Declares a node dead, so that nobody waits for its leases to expire. Returns the generation that was declared dead; none if no
    /// such node ever registered. If it is alive after all, its next renewal reports that it is superseded.
    #[near]
    pub async fn forget_node(&self, name: &NodeName) -> Result<Option<u64>, StoreError> {
        let args = args![name.as_str()];
        self.write("forget_node", async |transaction| {
            let row = transaction.row(&FORGET, args).await?;
            row.map(|row| row.unsigned("forgotten")).transpose()
        })
        .await
    }

    /// Returns the node's row, which describes its most recently registered run. `None` if there is no row.
    pub async fn read_node(&self, name: &NodeName) -> Result<Option<NodeRow>, StoreError> {
        let rows = self.read("list_nodes", &READ, args![name.as_str()]).await?;
        rows.first().map(node_row).transpose()
    }

    /// All nodes that ever registered.
    pub async fn list_nodes(&self) -> Result<Vec<NodeRow>, StoreError> {
        let rows = self.read("list_nodes", &LIST, args![]).await?;
        rows.iter().map(node_row).collect()
    }
}

pub(crate) fn node_row(row: &Row) -> Result<NodeRow, StoreError> {
    Ok(NodeRow {
        life: NodeLife {
            name: row.parse("name")?,
            generation: row.unsigned("generation")?,
        },
        client: row.get("client")?,
        peer: row.get("peer")?,
        version: row.get("version")?,
        registered_at_ms: row.unsigned("registered_at")?,
        renewed_at_ms: row.unsigned("renewed_at")?,
        silent_ms: row.get::<i64>("silent")?.max(0) as u64,
    })
}
