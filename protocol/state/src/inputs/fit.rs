//! Checks that a mod's input schema accepts every input that the base game's schema accepts. A field that the mod does not declare does not
//! cause an input to be dropped.

use super::{Field, InputSchema, InputType, Kind, NUMBER_LIMIT};
use crate::fit::shown;

impl InputSchema {
    /// Returns an error message about the first input of `base` that this schema would reject, if any.
    pub(crate) fn misfit_of(&self, base: &InputSchema) -> Option<String> {
        base.types.iter().find_map(|sent| {
            let place = format!("input({})", shown(sent.tag().trim_matches('"')));
            match self.types.iter().find(|own| own.tag() == sent.tag()) {
                Some(own) => fields_misfit(&place, &sent.fields, &own.fields),
                None => Some(format!(
                    "`{place}` is an input of the game, but the mod's schema of inputs lacks it, or needs a text or a collection in it"
                )),
            }
        })
    }
}

impl InputType {
    /// Returns the input type's `type` tag as JSON text.
    fn tag(&self) -> &str {
        match &self.fields[0].kind {
            Kind::Enum(values) => &values[0],
            Kind::Bool | Kind::Number(_) | Kind::Struct(_) => unreachable!("a type begins with its tag"),
        }
    }
}

fn fields_misfit(place: &str, sent: &[Field], taken: &[Field]) -> Option<String> {
    taken.iter().find_map(|own| {
        let place = format!("{place}.{}", shown(own.key.trim_end_matches(':').trim_matches('"')));
        let differ = |base: &str, own: &str| Some(format!("`{place}` is {base} in the game, but {own} in the mod"));
        let Some(base) = sent.iter().find(|base| base.key == own.key) else {
            return differ("missing", &format!("required as {}", words(&own.kind))).filter(|_| !own.is_optional);
        };
        if base.is_optional && !own.is_optional {
            return differ("optional", "required");
        }
        match (&base.kind, &own.kind) {
            (Kind::Bool, Kind::Bool) => None,
            (Kind::Struct(sent), Kind::Struct(taken)) => fields_misfit(&place, sent, taken),
            (Kind::Enum(sent), Kind::Enum(taken)) => {
                let lacking = shown(sent.iter().find(|value| !taken.contains(value))?.trim_matches('"'));
                differ(&format!("an enum with \"{lacking}\""), "one without it")
            }
            // Neither SDK can declare an enum of integers.
            (Kind::Enum(sent), Kind::Number(taken))
                if sent
                    .iter()
                    .all(|value| value.parse().is_ok_and(|value| taken.checked(value).is_some())) =>
            {
                None
            }
            (Kind::Number(sent), Kind::Number(taken))
                if taken.min <= sent.min.max(-NUMBER_LIMIT)
                    && taken.max >= sent.max.min(NUMBER_LIMIT)
                    && (sent.is_whole || !taken.is_whole) =>
            {
                None
            }
            (Kind::Bool | Kind::Struct(_) | Kind::Enum(_) | Kind::Number(_), _) => {
                differ(&words(&base.kind), &words(&own.kind))
            }
        }
    })
}

fn words(kind: &Kind) -> String {
    let number = match kind {
        Kind::Bool => return "a bool".into(),
        Kind::Enum(_) => return "an enum".into(),
        Kind::Struct(_) => return "a struct".into(),
        Kind::Number(number) => number,
    };
    let noun = if number.is_whole { "a whole number" } else { "a number" };
    match (number.min > -NUMBER_LIMIT, number.max < NUMBER_LIMIT) {
        (true, true) => format!("{noun} from {} to {}", number.min, number.max),
        (true, false) => format!("{noun} from {}", number.min),
        (false, true) => format!("{noun} up to {}", number.max),
        (false, false) => noun.into(),
    }
}
