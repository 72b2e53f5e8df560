//! Restores beside live writes and from damaged backups.
