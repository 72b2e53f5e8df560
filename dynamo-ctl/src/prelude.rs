//! Common imports of subcommands.

pub(crate) use std::ffi::OsString;
pub(crate) use std::path::{Path, PathBuf};
pub(crate) use std::time::Duration;

pub(crate) use clap::Args;
pub(crate) use dynamo_types::id::{BucketId, Name, NodeId};
pub(crate) use dynamo_types::key::Key;
pub(crate) use dynamo_types::map::ClusterMap;
pub(crate) use dynamo_types::wire::admin::Done;
pub(crate) use dynamo_types::wire::cluster::{ClusterView, NodeView};
pub(crate) use dynamo_types::wire::control::{Command, Query};
pub(crate) use serde::Serialize;

pub(crate) use crate::app::App;
pub(crate) use crate::exit::{self, Exit, Exits};
pub(crate) use crate::members::lookup::NodeRef;
pub(crate) use crate::members::{Members, node_error, unexpected_response};
pub(crate) use crate::output::{Cell, Column, Document, Item, NoItem, Output, cell, or_dash, or_unknown};
pub(crate) use crate::problem::{Problem, Stop};
pub(crate) use crate::subcommand::{Effect, Subcommand};
pub(crate) use crate::text::{JsonBytes, join_truncated, preview, variant_name};
pub(crate) use crate::units::{self, count, format_bytes, format_duration, format_timestamp, in_ms, now_ms};
