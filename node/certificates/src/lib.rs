//! Obtains and renews the client listener's TLS certificate by ACME. Certificates from files are handled in the gateway.
//!
//! All nodes share one encrypted `state` in the database (`vault`). The `schedule` decides which job is due. The node that claims it
//! (`worker`) talks to the certificate authority (`order`). Every node serves the certificates and answers the challenges that are in the
//! state (`resolver`).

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
