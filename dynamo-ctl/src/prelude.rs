//! Common imports of subcommands.

pub(crate) use std::ffi::OsString;
pub(crate) use std::path::{Path, PathBuf};
pub(crate) use std::time::Duration;

pub(crate) use clap::Args;
pub(crate) use serde::Serialize;
pub(crate) use shared::id::{Name, NodeId};
pub(crate) use shared::key::Key;
pub(crate) use shared::map::ClusterMap;

pub(crate) use crate::app::App;
pub(crate) use crate::exit::Exit;
pub(crate) use crate::members::Members;
pub(crate) use crate::output::{Cell, Column, Document, Item, NoItem, Output, cell, or_dash, or_unknown};
pub(crate) use crate::problem::{Problem, Stop};
pub(crate) use crate::text::{JsonBytes, few, variant_name};
pub(crate) use crate::units::{self, bytes_for_people, count, duration_for_people, in_ms, moment, now_ms};
pub(crate) use crate::verb::{Effect, Verb};
