//! An application needs no crate but `dynamo-client` to name what requests take and return.

use dynamo_client::shared::wire::look::Look;
use dynamo_client::transport::identity::Role;
use dynamo_client::{
    Circumstances, ClientError, ClockEntry, ConflictPolicy, Context, Durability, Failure, Got, LinkSettings,
    Outcome, PutOptions, Settings, Sibling,
};

const _: fn(&ClientError) -> Outcome = ClientError::outcome;
const _: fn(&ClientError) -> Option<&Failure> = ClientError::failure;
const _: fn(Got) -> (Context, Vec<ClockEntry>) = |got| (got.context, got.clock);
const _: fn(Sibling) -> (ConflictPolicy, Circumstances) = |sibling| (sibling.policy, sibling.circumstances);
const _: fn(PutOptions) -> Option<Durability> = |options| options.durability;
const _: fn(Settings) -> LinkSettings = |settings| settings.link;
const _: fn(Look, Role) = |_, _| ();
