package restore

import (
	"log/slog"
	"time"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/membership/datadir"
	"orch/engine/state"
	"orch/engine/store"
	"orch/engine/volume"
)

// Recover makes this host, with its log, the only engine of its cluster. The other engines are
// removed once it leads. They may have committed entries that this log lacks, so volumes are treated as in a restore.
func Recover(f *datadir.Folder, log *slog.Logger) error {
	keys, err := f.Keys()
	if err != nil {
		return err
	}
	settings, err := f.Settings()
	if err != nil {
		return err
	}
	if err := store.Recover(store.Config{
		Dir: f.Dir, NodeID: f.ID, Address: settings.Advertise, Key: keys.Disk, Logger: log,
	}, commandsAfterRestore); err != nil {
		return err
	}
	// Only now: if the log can't be recovered, the other engines must stay.
	settings.Alone = true // has the other engines removed once this one leads
	return f.SetSettings(settings)
}

// commandsAfterRestore returns the commands for a state that may be older than what the nodes and the backup targets
// hold.
func commandsAfterRestore(v state.View, now time.Time) []*api.Command {
	return append(volume.Restored(v, now), backup.Restored(v, now)...)
}
