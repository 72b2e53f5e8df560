//! Every administrative command has one outcome, whichever node fails at whichever step (rule P12).

mod commands;
mod enumeration;
mod lost_nodes;
mod timing;
mod upgrades;
