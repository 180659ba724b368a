//! The programs behind the commands: the demo, the development server, the building of scripts, deploying, and the client of the operators'
//! interface. `rookery-cli` parses the command line and calls them.

pub mod console;
pub mod demo;
pub mod deploy;
pub mod dev;
pub mod godot;
mod local;
pub mod mod_project;
pub mod operator;
pub mod script;
pub mod secret;
pub mod state_types;
