//! Marks the matches of erased players, so that their records are emptied. A match's logic may have put a player's name and messages
//! anywhere in its record, so the whole record is emptied once the match has ended.

use crate::StoreError;
use crate::recorded::removal::VOID;
use crate::sql::{Arg, Sql, Transaction};

/// Builds a statement from SQL that ends in a column name, by appending the condition that the column is in the JSON list $1.
macro_rules! in_list {
    ($before:expr) => {
        in_list!($before, "")
    };
    ($before:expr, $after:literal) => {
        Sql {
            sqlite: concat!($before, " in (select value from json_each($1)) ", $after),
            postgres: concat!(
                $before,
                " = any (array(select jsonb_array_elements_text($1::jsonb))) ",
                $after
            ),
        }
    };
}
pub(crate) use in_list;

const MARK: Sql = in_list!(
    "insert into erased_matches (match_id, due_at) select id, 0 from matches where id",
    "order by id on conflict (match_id) do update set due_at = 0"
);

/// Clears the parameters and invited players of running matches that are not saved. They are no longer needed, because only a saved match
/// can be restarted from its row.
const FORGET_START: Sql = in_list!(
    "update matches set params = $2, invited = '[]' where id",
    "and status = 'running' and kind = 'match' and durability <> 'stored'"
);

/// Marks the given matches as involving an erased player, so that their records are emptied. Ids that do not exist are skipped.
pub(crate) async fn mark(transaction: &mut Transaction, matches: &[String]) -> Result<(), StoreError> {
    if !matches.is_empty() {
        let args = vec![Arg::list(matches), Vec::<u8>::new().into()];
        transaction.change(&FORGET_START, args).await?;
        transaction.change(&MARK, vec![Arg::list(matches)]).await?;
        // A whole recording does not wait for the end, which a zone never has.
        transaction.change(&VOID, vec![Arg::list(matches)]).await?;
    }
    Ok(())
}
