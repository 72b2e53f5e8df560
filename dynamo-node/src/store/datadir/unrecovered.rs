//! The file `UNRECOVERED`, which records data loss until an operator acknowledges it. Older releases ignore it.

use std::sync::{Mutex, MutexGuard, PoisonError};

use dynamo_types::token::PartitionId;
use dynamo_types::wire::node::UnrecoveredLoss;

use super::DataDir;
use crate::store::error::OpenError;

const FILE: &str = "UNRECOVERED";

pub(crate) struct Unrecovered {
    /// Never locked during I/O, because the event loop uses it.
    current: Mutex<Option<UnrecoveredLoss>>,
    /// What the file holds. Locked while it changes.
    saved: Mutex<Option<UnrecoveredLoss>>,
}

impl Unrecovered {
    /// A corrupt file still counts as a loss.
    pub(crate) fn load(directory: &DataDir) -> Result<Self, OpenError> {
        let loss: Option<UnrecoveredLoss> =
            directory.read(FILE)?.map(|text| serde_json::from_str(&text).unwrap_or_default());
        Ok(Self { current: Mutex::new(loss.clone()), saved: Mutex::new(loss) })
    }

    pub(crate) fn get(&self) -> Option<UnrecoveredLoss> {
        lock(&self.current).clone()
    }

    /// Takes effect in memory; [`Self::save`] has to follow.
    pub(crate) fn add(&self, partitions: &[PartitionId], now_ms: u64) {
        let mut current = lock(&self.current);
        let loss = current.get_or_insert_with(|| {
            let mut loss = UnrecoveredLoss::default();
            loss.at_ms = Some(now_ms);
            loss
        });
        loss.partitions.extend(partitions);
        loss.partitions.sort_unstable();
        loss.partitions.dedup();
    }

    pub(crate) fn save(&self, directory: &DataDir) -> Result<(), OpenError> {
        let mut saved = lock(&self.saved);
        let current = self.get();
        if current != *saved {
            directory.replace(FILE, format!("{}\n", serde_json::json!(current)))?;
            *saved = current;
        }
        Ok(())
    }

    /// Forgets the loss, unless it grows meanwhile.
    pub(crate) fn acknowledge(&self, directory: &DataDir) -> Result<(), OpenError> {
        let mut saved = lock(&self.saved);
        let acknowledged = self.get();
        directory.remove(FILE)?;
        *saved = None;
        lock(&self.current).take_if(|loss| Some(&*loss) == acknowledged.as_ref());
        Ok(())
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
