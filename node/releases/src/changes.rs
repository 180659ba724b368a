//! Computes how a game release differs from what is running.

#![deny(clippy::disallowed_methods)]

use rookery_config::{GameSettings, SettingChange};
use rookery_store::ModuleRow;

use crate::manifest::Manifest;
use crate::wire::{Changes, ModuleChange, Names};

const NAMES_MAX: usize = 20;

/// Lists the changes from the `old` to the `new` manifest. Modules are compared with `heads`, the current version of each name, which need
/// not be that of the `old` release.
pub(crate) fn between(old: &Manifest, new: &Manifest, heads: &[ModuleRow]) -> Changes {
    let modules = new.modules.iter().map(|(name, module)| ModuleChange {
        name: name.clone(),
        digest: module.digest,
        from: heads.iter().find(|head| head.name == *name).map(|head| head.digest),
    });
    let dropped = old.modules.keys().filter(|name| !new.modules.contains_key(*name));
    let mut changes = Changes {
        modules: modules.collect(),
        dropped_modules: dropped.cloned().collect(),
        ..Changes::default()
    };
    for (path, file) in &new.files {
        match old.files.get(path) {
            None => add(&mut changes.files.added, path),
            Some(before) if before != file => add(&mut changes.files.changed, path),
            Some(_) => {}
        }
    }
    for path in old.files.keys().filter(|path| !new.files.contains_key(*path)) {
        add(&mut changes.files.removed, path);
    }
    let [old, new] = [old, new].map(|manifest| GameSettings::parse(&manifest.settings).unwrap_or_default());
    for change in new.changes_from(&old) {
        match change {
            SettingChange::Added(key) => add(&mut changes.settings.added, &key),
            SettingChange::Changed(key) => add(&mut changes.settings.changed, &key),
            SettingChange::Removed(key) => add(&mut changes.settings.removed, &key),
        }
    }
    changes
}

fn add(names: &mut Names, name: &str) {
    names.count += 1;
    if names.first.len() < NAMES_MAX {
        names.first.push(name.into());
    }
}
