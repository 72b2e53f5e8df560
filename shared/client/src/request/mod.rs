//! The request path: routing, failover, hedging and overload control.

pub(crate) mod attempt;
pub(crate) mod call;
pub(crate) mod distance;
mod failure_detector;
mod latency;
pub(crate) mod route;
pub(crate) mod site;
pub(crate) mod throttle;
