//! Outputs: the messages of a match to its players. The types are those of the wire protocol, because outputs travel to
//! gateways unchanged.
