package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// restoredFile has a Restored. It is written before anything else of a restore, and has no secrets.
const restoredFile = "restored.json"

// RehearsalFile returns the path of a copy of the membership that a host had in a rehearsal of a restore. A rehearsal
// uses the real cluster's id, so its volumes would pass for real ones. The file is next to the data folder, and stays
// as long as those volumes do. (A rehearsal restores a backup on spare hosts, as a test, while the real cluster runs
// on.)
func RehearsalFile(dir string) string { return filepath.Clean(dir) + ".rehearsal" }

// RehearsedError returns the refusal of a host that has a RehearsalFile.
func RehearsedError(host, dir string) error {
	return fmt.Errorf("%s may still have the volumes of a rehearsal, which would pass for the real ones: delete them "+
		"with `orch bootstrap --reset --delete-data` and an inventory of only the rehearsal's hosts\n  if it was "+
		"reset already, and Docker never ran there, remove its file %s", host, RehearsalFile(dir))
}

// Restored records that this host's cluster came from a backup. The state forgets the nodes that a restore removes, so
// the commands that bring in their successors and their data continue from this record.
type Restored struct {
	Source  string    `json:"source"`           // identifies the request, so that a second run knows its own work
	Target  string    `json:"target,omitempty"` // name of the backup target; empty: it was a file
	TakenAt time.Time `json:"taken_at"`         // of the backup
	At      time.Time `json:"at"`               // of the restore
	// Nodes are those in the backup.
	Nodes []FormerNode `json:"nodes"`
	// Hosts are the names of the hosts that replace all of them; empty: the workers have stayed.
	Hosts []string `json:"hosts,omitempty"`
	// Earlier is when the cluster that wrote the backup was itself restored; zero: never.
	Earlier time.Time `json:"earlier,omitzero"`
	// Rehearsal tells commands that the restore is a rehearsal. Engines read that from their state instead.
	Rehearsal bool `json:"rehearsal,omitempty"`
}

// FormerNode is a node as a backup has it.
type FormerNode struct {
	ID           string            `json:"id"`
	Name         string            `json:"name"`
	Removed      bool              `json:"removed,omitempty"` // by the restore
	Address      string            `json:"address,omitempty"` // of its engine, for operators; empty: it was a worker
	Availability string            `json:"availability"`
	Labels       map[string]string `json:"labels,omitempty"`
}

// Named returns the former node with a name, or nil. r may be nil.
func (r *Restored) Named(name string) *FormerNode {
	return r.find(func(n FormerNode) bool { return n.Name == name })
}

// Node returns the former node with an id, or nil. r may be nil.
func (r *Restored) Node(id string) *FormerNode {
	return r.find(func(n FormerNode) bool { return n.ID == id })
}

func (r *Restored) find(is func(FormerNode) bool) *FormerNode {
	if r == nil {
		return nil
	}
	if i := slices.IndexFunc(r.Nodes, is); i >= 0 {
		return &r.Nodes[i]
	}
	return nil
}

// Restored returns the record of this host's restore, or nil if there was none.
func (f *Folder) Restored() (*Restored, error) {
	b, err := os.ReadFile(f.path(restoredFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	r := &Restored{}
	if err == nil {
		err = json.Unmarshal(b, r)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", f.path(restoredFile), err)
	}
	return r, nil
}

// SetRestored stores the record of a restore.
func (f *Folder) SetRestored(r *Restored) error {
	return f.writeJSON(restoredFile, r, "record the restore")
}
