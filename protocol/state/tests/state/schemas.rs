//! Tests that invalid state schemas are refused, each with the right reason.

use rookery_state::Schema;

const INT: &str = r#"{"path": ["a"], "type": "int"}"#;

#[test]
fn a_schema_that_cannot_work_is_refused_with_its_table_and_the_reason() {
    let field = |field: &str| format!(r#""key": "int", "fields": [{field}]"#);
    let rule = |key: &str, see: &str| format!(r#""key": "{key}", "fields": [{INT}], "see": {see}"#);
    let cases = [
        (
            r#""key": "int", "sea": {"owner": {"table": 1}}"#.into(),
            "unknown field `sea`",
        ),
        (
            field(r#"{"path": ["a"], "type": "long"}"#),
            r#"state.cars: the field "a": there is no type "long""#,
        ),
        (
            field(r#"{"path": ["a"], "type": "text", "smooth": true}"#),
            "can be smooth",
        ),
        (
            field(r#"{"path": ["a"], "type": "fixed", "scale": 0}"#),
            "needs a scale",
        ),
        (field(r#"{"path": ["a"], "type": "angle", "bits": 32}"#), "2 to 16 bits"),
        (field(r#"{"path": ["a"], "type": "enum"}"#), "needs values"),
        (
            field(r#"{"path": ["__proto__"], "type": "int"}"#),
            "cannot be empty or __proto__",
        ),
        (
            field(&format!(r#"{INT}, {{"path": ["a", "b"], "type": "int"}}"#)),
            r#""a" is there twice"#,
        ),
        (
            rule("int", r#"{"owner": {"table": 2}}"#),
            "neither this one nor an ancestor",
        ),
        (rule("int", r#"{"owner": {"table": 1, "field": 1}}"#), "does not exist"),
        (rule("text", r#"{"owner": {"table": 1}}"#), "must be a seat"),
        (
            rule("index", r#"{"owner": {"table": 1, "field": 0}}"#),
            "a list is seen whole",
        ),
        (rule("int", r#"{"group": {"table": 1}}"#), "need a table of viewers"),
        (
            rule("int", r#"{"near": {"x": 0, "y": 0, "radius": 9}}"#),
            "nobody would see its rows",
        ),
        (
            rule("seat", r#"{"near": {"x": 0, "y": 1, "radius": 9}}"#),
            "two fields with numbers",
        ),
        (
            rule("seat", r#"{"near": {"x": 0, "y": 0, "radius": 0}}"#),
            "radius must be above 0",
        ),
        (
            rule("index", r#"{"near": {"x": 0, "y": 0, "radius": 9}}"#),
            "are for maps",
        ),
        (r#""key": "int", "history": 2001"#.into(), "at most 2000 ms"),
        (r#""key": "seat", "viewers": true"#.into(), "optional fields x, y"),
    ];
    for (table, reason) in cases {
        let text = format!(r#"{{"tables": [{{"key": "none"}}, {{"parent": 0, "path": ["cars"], {table}}}]}}"#);
        let error = Schema::parse(&text).unwrap_err().to_string();
        assert!(error.contains(reason), "{error} lacks {reason}");
    }
    for tables in [
        "",
        r#"{"key": "int"}"#,
        r#"{"key": "none"}, {"parent": 1, "key": "int"}"#,
    ] {
        assert!(
            Schema::parse(&format!(r#"{{"tables": [{tables}]}}"#)).is_err(),
            "{tables}"
        );
    }
}
