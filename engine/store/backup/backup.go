// Package backup writes and reads backups of a cluster. A backup is a line of JSON, the Header, followed
// by the state as a snapshot (see package state). It contains the data key and so gives access to the
// cluster's secrets and its CA: it must be protected like those.
package backup

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"orch/engine/security/seal"
	"orch/engine/state"
)

// Header is the first line of a backup.
type Header struct {
	Format    state.Format `json:"orch_backup"` // the same as the snapshot's
	ClusterID string       `json:"cluster_id"`
	Cluster   string       `json:"cluster"`
	Index     uint64       `json:"index"` // of the last log entry in it
	CreatedAt time.Time    `json:"created_at"`
	Version   string       `json:"version"` // of orch
	DataKey   []byte       `json:"data_key"`
}

// Write writes a backup of v.
func Write(w io.Writer, v state.View, key seal.Key, version string) error {
	h := Header{v.Format(), v.Cluster().GetId(), v.Cluster().GetName(), v.Index(), time.Now().UTC(), version, key[:]}
	if err := json.NewEncoder(w).Encode(h); err != nil {
		return err
	}
	return v.WriteRaftSnapshot(w)
}

// Read reads a backup and checks that it is complete.
func Read(r io.Reader) (Header, *state.State, error) {
	in := bufio.NewReader(r)
	line, err := in.ReadSlice('\n') // a header fits into the buffer, and another file is not read whole
	h := Header{}
	if err != nil || json.Unmarshal(line, &h) != nil || h.Format == 0 {
		return h, nil, fmt.Errorf("this is not an orch backup")
	}
	if err := h.Format.Check(); err != nil {
		return h, nil, fmt.Errorf("the backup has format %d and was written by orch %s: %w", h.Format, h.Version, err)
	}
	if _, err := seal.KeyOf(h.DataKey); err != nil {
		return h, nil, fmt.Errorf("the backup is corrupt: %w", err)
	}
	s := state.New()
	if err := s.Restore(in); err != nil {
		return h, nil, fmt.Errorf("the backup can't be read: %w", err)
	}
	return h, s, nil
}
