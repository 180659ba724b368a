//! Fills a database that has an earlier release's schema with many rows. The players' ids are scattered, and each player's ten values are
//! inserted consecutively.

use rookery_tests::harness::SqlConnection;

/// How to fill a table: its name, the first migration that has it, the number of stored values per row of this table, its columns, and the
/// SQL for row `i`.
type Table = (&'static str, usize, u64, &'static str, &'static str);

/// The tables to fill. In their SQL, `OWNER` stands for one of the players, `ID` for a new id in each row, `NOW` for the time, and `BYTES`
/// for a small value.
const TABLES: [Table; 12] = [
    (
        "players",
        1,
        10,
        "id, name, created_at",
        "ID, 'Player ' || (i * 7919 % 1000003), NOW",
    ),
    (
        "storage",
        1,
        1,
        "module, owner, collection, key, value, version, updated_at",
        "'', OWNER, 'bag', 'item-' || i, BYTES, '0123456789abcdef', NOW",
    ),
    ("channels", 1, u64::MAX, "name, last", "'room:' || i, 0"),
    (
        "channel_lines",
        1,
        10,
        "channel, number, sender, text, at",
        "'room:0', i + 1, OWNER, 'good day', NOW",
    ),
    (
        "counters",
        12,
        10,
        "namespace, owner, name, value, lines",
        "'game', ID, 'gold', 5, 1",
    ),
    (
        "ledger",
        12,
        10,
        "namespace, owner, name, number, amount, value, source, at",
        "'game', ID, 'gold', 1, 5, 5, 'shop', NOW",
    ),
    (
        "commit_keys",
        18,
        10,
        "namespace, key, answer, expires_at, player",
        "'game', 'key-' || i, '{}', NOW + 86400000, OWNER",
    ),
    (
        "board_scores",
        13,
        10,
        "namespace, board, owner, period, bucket, score, at",
        "'game', 'best', ID, 0, '', i * 7919 % 1000003, NOW",
    ),
    (
        "notifications",
        15,
        10,
        "player, number, kind, at",
        "ID, 1, 'gift', NOW",
    ),
    (
        "player_groups",
        15,
        100,
        "id, name, name_key, open, max_members, created_at",
        "ID, 'Group ' || i, 'group ' || i, 1, 50, NOW",
    ),
    (
        "receipt_accounts",
        21,
        10,
        "player, debt_ms, at, answer_bytes",
        "ID, 0, NOW, 0",
    ),
    ("group_sizes", 22, 100, "id, members", "ID, 0"),
];

/// Creates the schema `version`, fills it with `values` stored values and related rows, and returns the total number of rows.
pub(super) async fn fill(url: &str, version: usize, values: u64) -> u64 {
    let mut connection = SqlConnection::open(url).await;
    connection.create_schema(version).await;
    let roomy = connection.either("pragma cache_size = -1000000", "set jit = off");
    connection.run(roomy).await;
    let id = |number: &str| format!("'0' || (1000000000000 + {number}) || '000000000000'");
    let (owner, now) = (
        id(&format!("i / 10 * 7919 % {}", (values / 10).max(1))),
        "(select now_ms from clock)",
    );
    let bytes = connection.either("cast('{\"count\":1}' as blob)", "'{\"count\":1}'");
    let mut all = 0;
    for (table, _, share, columns, row) in TABLES.into_iter().filter(|table| table.1 <= version) {
        let rows = (values / share).max(1);
        let row = (row.replace("OWNER", &owner).replace("ID", &id("i")))
            .replace("NOW", now)
            .replace("BYTES", bytes);
        let numbers = format!("select cast(0 as bigint) union all select i + 1 from n where i + 1 < {rows}");
        let insert = format!("with recursive n (i) as ({numbers}) insert into {table} ({columns}) select {row} from n");
        connection.run(&insert).await;
        all += rows;
    }
    let settle = connection.either("pragma wal_checkpoint(truncate)", "analyze");
    connection.run(settle).await;
    all
}
