//! The rules about links between nodes and sites, and the ports for applications.

pub(super) mod gateways;
pub(super) mod links;
pub(super) mod measured_link;
pub(super) mod paths;
pub(super) mod site_lag;
