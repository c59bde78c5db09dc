package local

import (
	"io"
	"time"

	"orch/internal/restic"
)

// Restoration is a backup, and the node that this host becomes in its cluster.
type Restoration struct {
	File   io.Reader // that `orch cluster backup` wrote, decrypted; nil: the backup is on the target
	Target restic.KeyFile
	At     time.Time // the newest backup on the target that isn't newer; zero: the newest
	Backup string    // the start of its id, instead
	// Choose gets a text that lists backups, such as forks, and returns the id of one.
	Choose func(list string) (string, error)

	Node, Address string
	Source        string   // as in datadir.Restored
	Hosts         []string // likewise
	Rehearsal     bool     // likewise
}
