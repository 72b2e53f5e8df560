//! `op show`: one operation.

use crate::operation::print;
use crate::prelude::*;
use crate::schema::operation::OperationForm;

/// Show an operation's changes and progress, and why it is stalled if it is.
#[derive(Debug, Args)]
pub(super) struct OpShow {
    /// The operation's id, or a prefix of it [default: the running one, else the last].
    #[arg(value_name = "ID")]
    id: Option<String>,
}

impl Subcommand for OpShow {
    const EFFECT: Effect = Effect::Monitors;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl op show",
        "dynamo-ctl op show 0123456789abcdef",
        "dynamo-ctl op show 0123 -o json | jq .stalled",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let form = OperationForm::fetch(members.operation_or_latest(self.id.as_deref())?, &members).await?;
        print(&mut app.output, form)?;
        Ok(Exit::Ok)
    }
}
