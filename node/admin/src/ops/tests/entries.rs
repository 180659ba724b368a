//! Tests of the contents of audit log entries.

use rookery_store::AuditRow;

use super::rights::table;
use super::*;
use crate::ops::entry::Description;

const ID: &str = "01hf7yat01000000000000000a";

/// Returns the path, player and detail of the audit log entry for a request. `ID` stands for a player's id, which is sent in upper case.
fn entry(line: &str, uri: &str, body: &str) -> Value {
    let mut routes = table().into_iter();
    let route = routes
        .find(|route| format!("{} {}", route.method, route.path) == line)
        .unwrap();
    let [uri, body] = [uri, body].map(|text| text.replace("ID", &ID.to_uppercase()));
    let mut row = AuditRow::default();
    Description::of(&route).fill(&mut row, &route, &uri.parse().unwrap(), body.as_bytes());
    let detail = row
        .detail
        .map(|detail| serde_json::from_str::<Value>(&detail.replace(ID, "id")).unwrap());
    json!([
        row.path.replace(&ID.to_uppercase(), "ID"),
        row.player.map(|player| player.replace(ID, "id")),
        detail
    ])
}

#[test]
fn text_is_kept_only_beside_a_player_and_values_never() {
    let check = |line: &str, uri: &str, body: &str, expected: Value| {
        assert_eq!(entry(line, uri, body), expected, "{uri} {body}")
    };
    let (kick, path) = ("POST /v1/matches/{target}/kick", "/v1/matches/a/kick");
    check(
        kick,
        path,
        r#"{"player":"ID","reason":"Ana swore"}"#,
        json!([path, "id", {"reason": "Ana swore"}]),
    );
    check(
        kick,
        path,
        r#"{"player":"Ana","reason":"Ana swore"}"#,
        json!([path, null, null]),
    );
    check(kick, &format!("{path}?player=ID"), "{", json!([path, null, null]));
    let long = json!({"player": "ID", "reason": "é".repeat(9_000)}).to_string();
    check(
        kick,
        path,
        &long,
        json!([path, "id", {"reason": "é".repeat(200) + "…"}]),
    );

    let (notify, body) = (
        "POST /v1/players/{id}/notifications",
        r#"{"kind":"gift","data":"secret","reason":"undeclared"}"#,
    );
    let path = "/v1/players/%20ID/notifications";
    check(notify, path, body, json!([path, "id", {"kind": "gift"}]));
    check(
        notify,
        "/v1/players/Ana/notifications",
        body,
        json!(["/v1/players/{id}/notifications", null, null]),
    );

    let scores = "DELETE /v1/leaderboards/{namespace}/{board}/{owner}";
    let expected = json!(["/v1/leaderboards/a/b/ID", "id", {"bucket": "eu", "period": "3"}]);
    check(scores, "/v1/leaderboards/a/b/ID?bucket=eu&period=3", "", expected);
    check(
        scores,
        "/v1/leaderboards/a/b/Ana?bucket=Ana",
        "",
        json!(["/v1/leaderboards/a/b/{owner}", null, null]),
    );

    let deep = format!(r#"{{"data":{}{},"player":" ID "}}"#, "[".repeat(500), "]".repeat(500));
    check(
        "POST /v1/functions/{module}/{function}",
        "/v1/functions/a/b",
        &deep,
        json!(["/v1/functions/a/b", "id", null]),
    );

    let ops = json!({"key": "receipt", "ops": [
        {"op": "relate", "kind": "member", "name": "Ana's guild"},
        {"op": "put", "owner": "Ana", "collection": "bag", "key": "Ana", "value": "secret"},
        {"op": "add", "owner": "ID", "name": "gold", "amount": 50, "reason": "for Ana"},
    ]});
    let kept = json!([{"op": "relate"}, {"op": "put"}, {"op": "add", "player": "id", "name": "gold", "amount": 50}]);
    let expected = json!(["/v1/commits/a", "id", {"key": "receipt", "count": 3, "ops": kept}]);
    check("POST /v1/commits/{module}", "/v1/commits/a", &ops.to_string(), expected);
}
