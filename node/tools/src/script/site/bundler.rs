//! Detects the author's own bundler, and decides whether it builds the page instead of Rookery. A project may have a bundler for other
//! work, such as tests. So Rookery builds any page that [`Site`] can build, unless the bundler is configured for it.

use std::path::Path;

use rookery_config::text;
use serde_json::Value;

use super::document::Scripts;
use super::{DIR, INDEX, MAIN, Site, dist, is_source};
use crate::script::Script;

const VITE: &str = "Vite";
const PARCEL: &str = "Parcel";

/// Each bundler's name, its package, and how the names of its configuration files begin. Frameworks come before what they are built on.
const KNOWN: [(&str, &str, Option<&str>); 13] = [
    ("Next.js", "next", Some("next.config.")),
    ("Nuxt", "nuxt", Some("nuxt.config.")),
    ("Astro", "astro", Some("astro.config.")),
    ("Angular", "@angular/cli", Some("angular.json")),
    ("Create React App", "react-scripts", None),
    ("Vue CLI", "@vue/cli-service", Some("vue.config.")),
    (VITE, "vite", Some("vite.config.")),
    (PARCEL, "parcel", Some(".parcelrc")),
    ("Rsbuild", "@rsbuild/core", Some("rsbuild.config.")),
    ("Rspack", "@rspack/core", Some("rspack.config.")),
    ("webpack", "webpack", Some("webpack.")),
    ("Rollup", "rollup", Some("rollup.config.")),
    ("esbuild", "esbuild", Some("esbuild.config.")),
];

/// The text by which Rookery's Vite plugin is detected in a configuration. Both ways of importing the plugin contain it.
const PLUGIN: &str = "rookery/vite";

/// Parts of the errors that Rookery's own build gives for imported JSX, style sheets and images. They show that a page needs a bundler.
const NEEDS_BUNDLER: [&str; 3] = ["JSX needs a bundler", "as a style sheet", "is no script"];

/// A bundler that is configured or installed in `client/` or at the project's root.
#[derive(Debug)]
pub struct Bundler {
    pub name: &'static str,
    /// The file by which the bundler was detected, relative to the project's root.
    sign: String,
    /// Whether the bundler is in `client/`, or its settings name that folder.
    knows_client: bool,
    /// Whether the bundler has a config file in `client/`, or one whose `root` names that folder. One for Vitest alone does not count.
    is_rooted_in_client: bool,
    has_plugin: bool,
}

impl Bundler {
    /// Returns the author's bundler that builds the project's page, if there is one.
    pub fn of_page(script: &Script) -> Option<Self> {
        Self::all(script).find(|bundler| bundler.owns_page(script))
    }

    /// The bundler whose output is in the folder `out`.
    pub fn of_output(script: &Script, out: &Path) -> Option<Self> {
        Self::all(script).next().filter(|_| dist::has_foreign_page(out))
    }

    /// The bundler that writes a finished script into `client/`, from where our build copies it.
    pub(crate) fn of_copied_scripts(script: &Script) -> Option<Self> {
        let html = text::read(&script.root.join(DIR).join(INDEX)).ok()?;
        let is_ours = Scripts::of(&html).local.iter().any(|link| is_main(&link.file));
        Self::all(script).find(|bundler| bundler.knows_client && !is_ours)
    }

    /// The bundler's folder, from the project's root.
    pub(crate) fn folder(&self) -> &str {
        self.sign.rsplit_once('/').map_or("", |(folder, _)| folder)
    }

    /// Returns the message that tells the author that this bundler builds the page. It ends with `advice` on what to do next.
    pub fn notice(&self, advice: &str) -> String {
        format!("the page is left to {} (see {}): {advice}", self.name, self.sign)
    }

    /// Returns the advice on how to get this bundler's page shown in the development view of `rookery dev`.
    pub(crate) fn way_into_view(&self) -> &'static str {
        match self.name {
            _ if self.has_plugin => "the view shows it while its development server runs",
            VITE => "add the plugin .rookery/vite.mjs to its configuration and start it, or give its URL to --page",
            _ => "start its development server, and give that URL to `rookery dev --page`",
        }
    }

    fn all(script: &Script) -> impl Iterator<Item = Self> {
        let folders = [format!("{DIR}/"), String::new()];
        folders
            .into_iter()
            .flat_map(|folder| Self::all_in(&script.root, &folder))
    }

    fn all_in(root: &Path, folder: &str) -> Vec<Self> {
        let dir = root.join(folder);
        let read = |file: &str| text::read(&dir.join(file)).unwrap_or_default();
        let entries = dir.read_dir().into_iter().flatten().flatten();
        let files: Vec<String> = entries
            .filter_map(|entry| entry.file_name().into_string().ok())
            .collect();
        let manifest: Value = serde_json::from_str(&read("package.json")).unwrap_or_default();
        let found = KNOWN.into_iter().filter_map(|(name, package, start)| {
            let configs = files.iter().filter(|file| is_config_of(start, file));
            let lines = manifest["scripts"].as_object().into_iter().flat_map(|all| all.values());
            let commands = lines.filter_map(Value::as_str);
            let commands = commands.filter(|line| line.split(' ').any(|word| word == package));
            let mut settings: Vec<String> = configs.clone().map(|file| read(file)).collect();
            let sets_root = |line: &str| line.contains("root:") && names_client(line);
            let is_rooted_in_client = settings
                .iter()
                .filter(|text| !text.contains("test:") || commands.clone().next().is_some())
                .any(|text| !folder.is_empty() || text.lines().any(sets_root));
            settings.extend(commands.map(str::to_owned));
            let is_listed = |list: &str| manifest[list].get(package).is_some();
            (!settings.is_empty() || is_listed("dependencies") || is_listed("devDependencies")).then(|| Self {
                name,
                sign: format!("{folder}{}", configs.min().map_or("package.json", String::as_str)),
                knows_client: !folder.is_empty() || settings.iter().any(|text| names_client(text)),
                is_rooted_in_client,
                has_plugin: settings.iter().any(|text| text.contains(PLUGIN)),
            })
        });
        found.collect()
    }

    fn owns_page(&self, script: &Script) -> bool {
        if self.has_plugin {
            return true;
        }
        let dir = script.root.join(DIR);
        let Ok(html) = text::read(&dir.join(INDEX)) else {
            return self.knows_client || script.root.join(INDEX).is_file();
        };
        let scripts = Scripts::of(&html).local;
        let files = || scripts.iter().map(|link| link.file.as_str());
        if !self.knows_client {
            return files().any(|file| !is_main(file) && is_source(file) && dir.join(file).is_file());
        }
        if !files().any(is_main) {
            // Vite and Parcel take a document's scripts as their input. With the others those are the output, which only needs copying.
            let has_bundle = files().any(|file| dir.join(file).is_file()) && !files().any(is_source);
            return [VITE, PARCEL].contains(&self.name) || !has_bundle;
        }
        if self.name == VITE && (self.is_rooted_in_client || dir.join("public").is_dir()) {
            return true;
        }
        match Site::compile(script, &mut script.sources(), &[MAIN], "", "0") {
            Ok(site) if site.made.contains_key("main.js") => needs_vite(&site),
            // That is also the name of webpack's output.
            Ok(_) => files().any(|file| file == "main.js"),
            // Any other error is the author's to see.
            Err(error) => NEEDS_BUNDLER.iter().any(|words| error.to_string().contains(words)),
        }
    }
}

fn is_main(file: &str) -> bool {
    matches!(file.strip_prefix(MAIN), Some(".ts" | ".js"))
}

/// Whether a file with this name configures a bundler.
pub(super) fn is_config(file: &str) -> bool {
    KNOWN.iter().any(|(.., start)| is_config_of(*start, file))
}

fn is_config_of(start: Option<&str>, file: &str) -> bool {
    start.is_some_and(|start| file == start || file.starts_with(start) && rookery_script::is_script(file.as_ref()))
}

/// Whether settings name the page's folder, and not only the client library.
fn names_client(settings: &str) -> bool {
    let settings = settings.replace("rookery/client", "");
    settings
        .split(|sign: char| !sign.is_alphanumeric())
        .any(|word| word == DIR)
}

/// Whether the author's code would throw without Vite's additions to `import.meta`.
fn needs_vite(site: &Site) -> bool {
    let mut own = site.made.iter().filter(|(name, _)| !name.contains("modules~"));
    own.any(|(_, code)| code.contains("import.meta.env.") || code.contains("import.meta.glob("))
}
