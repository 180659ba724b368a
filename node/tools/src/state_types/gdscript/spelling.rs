//! Formats identifiers and literals for GDScript. gdlint accepts only ASCII in names, so any other letter is replaced by its code point.

use std::collections::BTreeSet;

use crate::state_types::names::{identifier, pascal_case, spelled, unique, words};

/// What no property can be called: keywords, types, and the members of `RookeryView`, `RefCounted` and `Object`.
const RESERVED: &str = "\
    and as assert await bool break breakpoint class class_name const continue elif else enum extends false float for func if in int is \
    match namespace not null or pass preload return self signal static super trait true var void when while yield \
    raw new free script script_changed property_list_changed init_ref reference unreference get_reference_count \
    add_user_signal call call_deferred callv can_translate_messages cancel_free connect disconnect emit_signal get get_class \
    get_incoming_connections get_indexed get_instance_id get_meta get_meta_list get_method_argument_count get_method_list \
    get_property_list get_script get_signal_connection_list get_signal_list get_translation_domain has_connections has_meta has_method \
    has_signal has_user_signal is_blocking_signals is_class is_connected is_queued_for_deletion notification \
    notify_property_list_changed property_can_revert property_get_revert remove_meta remove_user_signal set set_block_signals \
    set_deferred set_indexed set_message_translation set_meta set_script set_translation_domain to_string tr tr_n";

/// The global functions. A property may hide one, since `round` and `seed` are good names, but Godot warns of that.
const FUNCTIONS: &str = "\
    abs absf absi acos acosh angle_difference asin asinh atan atan2 atanh bezier_derivative bezier_interpolate bytes_to_var \
    bytes_to_var_with_objects ceil ceilf ceili char clamp clampf clampi convert cos cosh cubic_interpolate cubic_interpolate_angle \
    cubic_interpolate_angle_in_time cubic_interpolate_in_time db_to_linear deg_to_rad dict_to_inst ease error_string exp floor floorf \
    floori fmod fposmod get_stack hash inst_to_dict instance_from_id inverse_lerp is_equal_approx is_finite is_inf is_instance_id_valid \
    is_instance_of is_instance_valid is_nan is_same is_zero_approx len lerp lerp_angle lerpf linear_to_db load log max maxf maxi min \
    minf mini move_toward nearest_po2 ord pingpong posmod pow print print_debug print_rich print_stack print_verbose printerr printraw \
    prints printt push_error push_warning rad_to_deg rand_from_seed randf randf_range randfn randi randi_range randomize range remap \
    rid_allocate_id rid_from_int64 rotate_toward round roundf roundi seed sign signf signi sin sinh smoothstep snapped snappedf \
    snappedi sqrt step_decimals str str_to_var tan tanh type_convert type_exists type_string typeof var_to_bytes \
    var_to_bytes_with_objects var_to_str weakref wrap wrapf wrapi";

/// What no constant can be called: keywords, the engine's classes in capitals, and the constants of `Object`.
const RESERVED_CONSTANTS: &str = "\
    INF NAN PI TAU AABB CCDIK3D FABRIK3D IP JSON JSONRPC OS RID UPNP XRVRS NOTIFICATION_POSTINITIALIZE NOTIFICATION_PREDELETE \
    NOTIFICATION_EXTENSION_RELOADED CONNECT_DEFERRED CONNECT_PERSIST CONNECT_ONE_SHOT CONNECT_REFERENCE_COUNTED \
    CONNECT_APPEND_SOURCE_OBJECT";

fn is_in(list: &str, name: &str) -> bool {
    list.split(' ').any(|word| word == name)
}

fn in_ascii(name: &str) -> String {
    let spell = |c: char| match c.is_ascii() {
        true => c.to_string(),
        false => format!(" u{:x} ", u32::from(c)),
    };
    name.chars().map(spell).collect()
}

/// Returns the GDScript class name for a type. Generated names begin with `State` or have `Row` or `Input` after their first word. So they
/// can clash only with the add-on's `Rookery…` classes and the engine's `VisualShaderNodeInput`, and then get the prefix `Own`.
pub(super) fn type_name(name: &str) -> String {
    let name = pascal_case(&in_ascii(name));
    match name.starts_with("Rookery") || name == "VisualShaderNodeInput" {
        true => format!("Own{name}"),
        false => name,
    }
}

/// `topSpeed` becomes `top_speed`, and `maxHPLeft` `max_hp_left`.
pub(super) fn snake_case(name: &str) -> String {
    let mut snake = String::new();
    for word in words(&in_ascii(name)).map(str::as_bytes) {
        for (at, letter) in word.iter().enumerate() {
            let ends_capitals = word.get(at + 1).is_some_and(u8::is_ascii_lowercase);
            let begins =
                at == 0 || letter.is_ascii_uppercase() && (!word[at - 1].is_ascii_uppercase() || ends_capitals);
            if begins && !snake.is_empty() {
                snake.push('_');
            }
            snake.push(letter.to_ascii_lowercase().into());
        }
    }
    snake
}

/// The names of the properties of these fields.
pub(super) fn members<T>(fields: &[(String, T)]) -> Vec<String> {
    let names: Vec<String> = fields.iter().map(|(name, _)| name.clone()).collect();
    distinct(&names, |spelled| match snake_case(&identifier(spelled, "field_")) {
        name if is_in(RESERVED, &name) => name + "_value",
        name => name,
    })
}

/// The names of the constants of an enum's values.
pub(super) fn constants(values: &[String]) -> Vec<String> {
    distinct(values, |spelled| {
        match snake_case(&identifier(spelled, "value_")).to_ascii_uppercase() {
            name if is_in(RESERVED_CONSTANTS, &name) => name + "_VALUE",
            name => name,
        }
    })
}

/// Turns names into distinct identifiers with `make`. A name that is already its own identifier keeps it, wherever it is in the list.
fn distinct(names: &[String], make: impl Fn(&str) -> String) -> Vec<String> {
    let wanted = |name: &String| make(&words(&spelled(name, names)).collect::<Vec<_>>().join(" "));
    let mut taken: BTreeSet<String> = names.iter().filter(|name| wanted(name) == **name).cloned().collect();
    let take = |name: &String| match wanted(name) {
        own if own == *name => own,
        other => unique(&mut taken, &other),
    };
    names.iter().map(take).collect()
}

/// The annotation for a declaration of `names` that hide a global function, or one of the class's `members`. It is empty if none does.
pub(super) fn warnings_off(names: &[String], members: &BTreeSet<String>) -> String {
    let mut text = String::new();
    if names.iter().any(|name| is_in(FUNCTIONS, name)) {
        text += "@warning_ignore(\"shadowed_global_identifier\")\n";
    }
    if names.iter().any(|name| members.contains(name)) {
        text += "@warning_ignore(\"shadowed_variable\")\n";
    }
    text
}

/// Formats a GDScript string literal in pure ASCII. Godot's strings cannot hold U+0000, so it becomes U+FFFD.
pub(super) fn literal(text: &str) -> String {
    let quote = if text.contains('"') && !text.contains('\'') {
        '\''
    } else {
        '"'
    };
    let escape = |c: char| match c {
        _ if c == quote || c == '\\' => format!("\\{c}"),
        ' '..='~' => c.to_string(),
        '\n' => "\\n".into(),
        '\0' => "\\ufffd".into(),
        '\u{10000}'.. => format!("\\U{:06x}", u32::from(c)),
        _ => format!("\\u{:04x}", u32::from(c)),
    };
    format!("{quote}{}{quote}", text.chars().map(escape).collect::<String>())
}
