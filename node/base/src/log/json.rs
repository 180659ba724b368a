//! Writes a log line as one JSON object without duplicate keys.
//!
//! Every line has `timestamp`, `level`, `target` (the module that logs) and `message` (what happened). An event's own field with one of
//! these names would be a duplicate key, of which most parsers drop one. So it is written under another name.

use std::error::Error;
use std::fmt;

use serde_json::value::RawValue;
use serde_json::{Map, Value};
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::format::{JsonFields, Writer};
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormattedFields};
use tracing_subscriber::registry::LookupSpan;

/// The name of the field in which `tracing` records an event's message.
const MESSAGE: &str = "message";

/// The formatter that writes each log event as one JSON object on a line.
pub(super) struct JsonLines;

impl<S> FormatEvent<S, JsonFields> for JsonLines
where
    S: Subscriber + for<'span> LookupSpan<'span>,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, JsonFields>,
        mut line: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut at = String::new();
        SystemTime.format_time(&mut Writer::new(&mut at))?;
        let metadata = event.metadata();
        let mut fields = Fields::default();
        event.record(&mut fields);

        let mut object = Map::new();
        object.insert("timestamp".into(), at.into());
        object.insert("level".into(), metadata.level().as_str().into());
        object.insert("target".into(), metadata.target().into());
        object.insert(MESSAGE.into(), fields.message.into());
        object.extend(fields.rest);
        if let Some(span) = context.lookup_current() {
            object.insert("span".into(), span_value(&span));
            let spans = span.scope().from_root().map(|span| span_value(&span)).collect();
            object.insert("spans".into(), Value::Array(spans));
        }
        let text = serde_json::to_string(&object).map_err(|_| fmt::Error)?;
        writeln!(line, "{text}")
    }
}

/// A span's name and fields.
fn span_value<'a, S: LookupSpan<'a>>(span: &tracing_subscriber::registry::SpanRef<'a, S>) -> Value {
    let extensions = span.extensions();
    let fields = extensions.get::<FormattedFields<JsonFields>>();
    let fields = fields.and_then(|fields| serde_json::from_str::<&RawValue>(fields).ok());
    let mut object: Map<String, Value> = fields
        .and_then(|fields| serde_json::from_str(fields.get()).ok())
        .unwrap_or_default();
    object.insert("name".into(), span.name().into());
    Value::Object(object)
}

/// The fields of one event, apart from its message.
#[derive(Default)]
struct Fields {
    message: String,
    rest: Map<String, Value>,
}

impl Fields {
    fn put(&mut self, field: &Field, value: Value) {
        let name = match field.name() {
            // In events, `target` is the match that they are about.
            "target" => "match",
            MESSAGE => "said",
            "timestamp" => "at",
            "level" => "log_level",
            "span" | "spans" => "in_span",
            name => name.strip_prefix("r#").unwrap_or(name),
        };
        self.rest.insert(name.into(), value);
    }
}

impl Visit for Fields {
    fn record_f64(&mut self, field: &Field, value: f64) {
        self.put(field, value.into());
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.put(field, value.into());
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.put(field, value.into());
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.put(field, value.into());
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.put(field, value.into());
    }

    /// Writes an error with its chain of causes, as the cause is what an operator looks for.
    fn record_error(&mut self, field: &Field, value: &(dyn Error + 'static)) {
        let mut text = value.to_string();
        let mut cause = value.source();
        while let Some(error) = cause {
            text.push_str(": ");
            text.push_str(&error.to_string());
            cause = error.source();
        }
        self.put(field, text.into());
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        match field.name() {
            MESSAGE => self.message = format!("{value:?}"),
            _ => self.put(field, format!("{value:?}").into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;
    use std::io::{self, Write};
    use std::sync::Arc;

    use tracing_subscriber::fmt::MakeWriter;

    use super::*;

    #[derive(Clone, Default)]
    struct Lines(Arc<Mutex<Vec<u8>>>);

    impl Write for Lines {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().write(bytes)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    impl MakeWriter<'_> for Lines {
        type Writer = Self;

        fn make_writer(&self) -> Self {
            self.clone()
        }
    }

    fn logged(work: impl FnOnce()) -> String {
        let lines = Lines::default();
        let layer = crate::log::json_layer().with_writer(lines.clone());
        let subscriber = tracing_subscriber::layer::SubscriberExt::with(tracing_subscriber::Registry::default(), layer);
        tracing::subscriber::with_default(subscriber, work);
        let bytes = lines.0.lock().clone();
        String::from_utf8(bytes).unwrap()
    }

    #[test]
    fn each_key_of_a_line_stands_once_and_the_match_and_the_headline_are_both_there() {
        let line = logged(|| {
            let (target, said) = ("01m7y1w46w376jcecd04t516ht", "no \"such\" key\n");
            tracing::warn!(%target, event = 7, said, "a match was not created");
        });
        let object: Map<String, Value> = serde_json::from_str(&line).unwrap();
        for key in ["target", "message", "match", "level", "timestamp"] {
            assert_eq!(line.matches(&format!("\"{key}\":")).count(), 1, "{key} in {line}");
        }
        assert_eq!(object["match"], "01m7y1w46w376jcecd04t516ht");
        assert_eq!(object["message"], "a match was not created");
        assert_eq!(object["said"], "no \"such\" key\n");
        assert_eq!((&object["event"], &object["level"]), (&7.into(), &"WARN".into()));
        assert_eq!(object["target"], "rookery_base::log::json::tests");
        assert_eq!(line.lines().count(), 1);
    }

    #[test]
    fn an_error_is_logged_with_its_cause() {
        let error = std::io::Error::other("store.url: no scheme");
        let error = anyhow::Error::new(error).context("cannot start");
        let line = logged(|| tracing::error!(error = AsRef::<dyn Error>::as_ref(&error), "ended"));
        let object: Map<String, Value> = serde_json::from_str(&line).unwrap();
        assert_eq!(object["error"], "cannot start: store.url: no scheme");
    }

    #[test]
    fn a_line_within_a_span_names_it() {
        let line = logged(|| {
            let _entered = tracing::info_span!("request", kind = "match.join").entered();
            tracing::info!("slow");
        });
        let object: Map<String, Value> = serde_json::from_str(&line).unwrap();
        assert_eq!(
            object["span"],
            serde_json::json!({ "name": "request", "kind": "match.join" })
        );
    }
}
