//! What nearly every verb needs.

pub(crate) use std::time::Duration;

pub(crate) use clap::Args;
pub(crate) use serde::Serialize;
pub(crate) use shared::id::{Name, NodeId};
pub(crate) use shared::key::Key;
pub(crate) use shared::map::ClusterMap;
pub(crate) use shared::order::{InsertAll, Order};

pub(crate) use crate::app::App;
pub(crate) use crate::exit::Exit;
pub(crate) use crate::members::Members;
pub(crate) use crate::output::{Cell, Column, Document, Item, Output, cell, or_dash, or_unknown};
pub(crate) use crate::problem::{Problem, Stop};
pub(crate) use crate::units::{self, bytes_for_people, count};
pub(crate) use crate::verb::{Effect, Verb};
