//! A harness that tests the gossip mesh alone under faults. Its nodes are real processes of [`mesh_node`](../mesh_node/index.html), which
//! run only the mesh. It injects faults into those processes and the network between them.
//!
//! It depends on no part of the server, so it builds in seconds. `rookery_tests` also uses its faults for whole nodes. Nodes are killed by
//! their process id when they are dropped, and a failing test prints their logs.

mod binary;
mod clock;
mod cluster;
mod eventually;
pub mod faults;
mod figures;
mod lines;
mod order;
mod ports;
mod process;
mod running;
mod zone;

pub use binary::workspace_binary;
pub use clock::{now_us, used_us};
pub use cluster::MeshCluster;
pub use eventually::{LOOK_EVERY, PATIENCE, eventually, until, until_within};
pub use figures::Figures;
pub use lines::Lines;
pub use order::{Answer, Event, EventKind, Numbered, Order, Pace, Report, Said, Seen, Setup, Tally, Try};
pub use ports::free_ports;
pub use process::{MeshProcess, MeshSpec, mesh_node_binary};
pub use running::Running;
pub use zone::Zone;
