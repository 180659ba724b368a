//! Gets and renews the players' TLS certificate by ACME. Certificates from files are in the gateway.
//!
//! All nodes share one encrypted `state` in the database (`vault`). The `schedule` says what is due; the node that claims it (`worker`)
//! talks to the authority (`order`). Every node shows the certificates and answers the challenges that the state has (`resolver`).

mod failure;
mod issued;
mod order;
mod resolver;
mod schedule;
mod sealing;
mod service;
mod state;
mod transport;
mod vault;
mod view;
mod worker;

pub use self::sealing::SealingKeys;
pub use self::service::Certificates;
pub use self::view::CertificateView;
