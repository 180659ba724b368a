//! Gets and renews TLS certificates by ACME.
