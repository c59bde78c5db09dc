package restic

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// Tag returns the value of the snapshot's tag NAME=VALUE, or "".
func (s Snapshot) Tag(name string) string {
	for _, tag := range s.Tags {
		if value, ok := strings.CutPrefix(tag, name+"="); ok {
			return value
		}
	}
	return ""
}

// IsDump reports whether the snapshot has the stream DumpName instead of a folder.
func (s Snapshot) IsDump() bool { return slices.Equal(s.Paths, []string{"/" + DumpName}) }

// Size returns the number of bytes in the files of a snapshot.
func (r Repository) Size(ctx context.Context, id string) (uint64, error) {
	if !isID(id) {
		return 0, invalidID(id)
	}
	out, msgs, err := r.output(ctx, "stats", "--json", id)
	if err != nil {
		return 0, err
	}
	if msgs.hasSkipped {
		return 0, msgs.explain(0, errSkipped)
	}
	// restic 0.19.0 prints its progress before the result, even with --json.
	out = bytes.TrimSpace(out)
	lastLine := out[bytes.LastIndexByte(out, '\n')+1:]
	var stats struct {
		Size uint64 `json:"total_size"`
	}
	if err := json.Unmarshal(lastLine, &stats); err != nil {
		return 0, fmt.Errorf("cannot read the size of snapshot %.8s: %w", id, err)
	}
	return stats.Size, nil
}
