//! Leases: a name that one node at a time holds for a while, under an epoch that rises whenever the holder changes.
//!
//! A lease expires by the database's clock. The holder counts it from when it *sent* the request and stops before the
//! end. Its writes carry the epoch, so that late ones are refused.

pub(crate) mod row;

use std::collections::BTreeMap;
use std::time::Duration;

use rookery_base::clock::boot_ms;
use rookery_boxed::boxed;
use rookery_protocol::NodeLife;

use self::row::{LeaseRow, lease_row};
use super::sql::{Arg, Sql, args};
use super::{Store, StoreError};

/// Acquires a lease that is free, expired, or already ours. The epoch rises if the holder changes or had let the lease expire.
const ACQUIRE: Sql = Sql {
    sqlite: "insert into leases (name, holder, holder_generation, epoch, until)
             select $1, $2, $3, 1, now_ms + $4 from clock where true
             on conflict (name) do update set
                 epoch = case when leases.holder = excluded.holder
                                   and leases.holder_generation = excluded.holder_generation
                                   and leases.until > (select now_ms from clock)
                              then leases.epoch else leases.epoch + 1 end,
                 holder = excluded.holder, holder_generation = excluded.holder_generation, until = excluded.until
             where leases.until = 0
                or ($5 = 1 and (leases.until <= (select now_ms from clock)
                                or leases.until > (select now_ms from clock) + $4))
                or (leases.holder = excluded.holder and leases.holder_generation <= excluded.holder_generation)
             returning name",
    postgres: "insert into leases (name, holder, holder_generation, epoch, until)
               select $1, $2, $3, 1, now_ms + $4 from clock
               on conflict (name) do update set
                   epoch = case when leases.holder = excluded.holder
                                     and leases.holder_generation = excluded.holder_generation
                                     and leases.until > (select now_ms from clock)
                                then leases.epoch else leases.epoch + 1 end,
                   holder = excluded.holder, holder_generation = excluded.holder_generation, until = excluded.until
               where leases.until = 0
                  or ($5 = 1 and (leases.until <= (select now_ms from clock)
                                  or leases.until > (select now_ms from clock) + $4))
                  or (leases.holder = excluded.holder and leases.holder_generation <= excluded.holder_generation)
               returning name",
};

/// Builds the statement that renews leases the caller still holds. It takes none from another node, so a clock jump does not matter.
macro_rules! renew {
    ($names:literal) => {
        concat!(
            "update leases set until = (select now_ms from clock) + $4
             where name in (",
            $names,
            ") and holder = $2 and holder_generation = $3 and until > (select now_ms from clock)
             returning name, holder, holder_generation, epoch, cast($4 as bigint) as left_ms"
        )
    };
}

const RENEW: Sql = Sql {
    sqlite: renew!("select value from json_each($1)"),
    postgres: renew!("select jsonb_array_elements_text($1::jsonb)"),
};

const READ: Sql = Sql::both(
    "select holder, holder_generation, epoch, until - c.now_ms as left_ms, c.now_ms from clock c, leases where name = $1",
);

const RELEASE: Sql = Sql::both(
    "update leases set until = 0 where name = $1 and holder = $2 and holder_generation = $3 and epoch = $4
     returning name",
);

#[boxed]
impl Store {
    /// Acquires or renews a lease for this long, and returns its state afterwards, whoever holds it. A name must always be used with
    /// the same length: a longer remaining time means that the lease is from before the clock was set back.
    pub async fn acquire_lease(&self, name: &str, life: &NodeLife, ttl_ms: u64) -> Result<LeaseRow, StoreError> {
        loop {
            let steps = self.clock_steps_total();
            // It does no harm if two nodes hold the lease at once. The check only avoids that it changes hands whenever
            // the clock steps.
            let is_trusted = !self.clock_stepped_within(Duration::from_millis(ttl_ms));
            let mut stepped = false;
            let acquired = self
                .write("acquire_lease", async |transaction| {
                    let trusted = i64::from(is_trusted);
                    let args = args![name, life.name.as_str(), life.generation, ttl_ms, trusted];
                    transaction.rows(&ACQUIRE, args).await?;
                    let asked_ms = boot_ms();
                    let row = transaction.row(&READ, args![name]).await?;
                    let row = row.ok_or(StoreError::Damaged { column: "leases" })?;
                    stepped = self.clock_stepped_since(steps, asked_ms, &row)? && is_trusted;
                    // An error, so that the transaction is rolled back.
                    if stepped {
                        Err(StoreError::Busy)
                    } else {
                        lease_row(&row)
                    }
                })
                .await;
            if !stepped {
                return acquired;
            }
        }
    }

    /// Renews, in one statement, those of the named leases that this run of the node process (`life`) holds, and returns them.
    pub async fn renew_leases(
        &self,
        names: &[String],
        life: &NodeLife,
        ttl_ms: u64,
    ) -> Result<BTreeMap<String, LeaseRow>, StoreError> {
        let args = args![Arg::list(names), life.name.as_str(), life.generation, ttl_ms];
        let rows = self.write_alone("acquire_lease", &RENEW, args).await?;
        rows.iter().map(|row| Ok((row.get("name")?, lease_row(row)?))).collect()
    }

    /// The state of a lease. None if nobody ever acquired it.
    pub async fn read_lease(&self, name: &str) -> Result<Option<LeaseRow>, StoreError> {
        let rows = self.read("read_lease", &READ, args![name]).await?;
        rows.first().map(lease_row).transpose()
    }

    /// Releases a lease before it expires. False if it was no longer held under that epoch.
    pub async fn release_lease(&self, name: &str, life: &NodeLife, epoch: u64) -> Result<bool, StoreError> {
        let args = args![name, life.name.as_str(), life.generation, epoch];
        self.write("release_lease", async |transaction| {
            Ok(transaction.row(&RELEASE, args).await?.is_some())
        })
        .await
    }
}
