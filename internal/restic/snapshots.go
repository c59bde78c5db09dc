package restic

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

const idLength = 64

// isID reports whether s is an id or its start. restic also accepts words, such as "latest".
func isID(s string) bool {
	return len(s) >= 8 && len(s) <= idLength && strings.Trim(s, "0123456789abcdef") == ""
}

func invalidID(s string) error { return fmt.Errorf("invalid id of a backup: %q", s) }

func checkIDs(ids []string) error {
	for _, id := range ids {
		if !isID(id) {
			return invalidID(id)
		}
	}
	return nil
}

// IDs returns the ids of all snapshots on the target, whether or not they can be read.
func (r Repository) IDs(ctx context.Context) ([]string, error) {
	out, _, err := r.output(ctx, "list", "snapshots")
	return parseIDs(out), err
}

// parseIDs returns the ids in the output of `restic list`.
func parseIDs(out []byte) []string {
	ids := []string{}
	for word := range strings.FieldsSeq(string(out)) {
		if isID(word) {
			ids = append(ids, word)
		}
	}
	return ids
}

// Snapshot is a snapshot in a repository.
type Snapshot struct {
	ID   string    `json:"id"`
	Time time.Time `json:"time"`
	Host string    `json:"hostname"`
	Tags []string  `json:"tags"`

	Parent string   `json:"parent"` // id; that snapshot may be gone
	Paths  []string `json:"paths"`
}

// Snapshots returns all snapshots, oldest first. If some can't be read, it returns the others with the error.
func (r Repository) Snapshots(ctx context.Context) ([]Snapshot, error) {
	out, msgs, err := r.output(ctx, "snapshots", "--json")
	if err != nil {
		return nil, err
	}
	var all []Snapshot
	err = json.Unmarshal(out, &all)
	if msgs.hasSkipped {
		err = msgs.explain(0, errors.New("it could not load all snapshots"))
	} else if err != nil {
		return nil, fmt.Errorf("cannot read restic's list of snapshots: %w", err)
	}
	slices.SortStableFunc(all, func(a, b Snapshot) int { return a.Time.Compare(b.Time) })
	return all, err
}

// Forget removes snapshots, and the data that only they have used. Those that are gone already are no error.
func (r Repository) Forget(ctx context.Context, ids []string) error {
	if err := checkIDs(ids); err != nil || len(ids) == 0 {
		return err
	}
	hasPruned := false
	msgs, err := r.write(ctx, call{
		args: append([]string{"forget", "--prune"}, ids...),
		stdout: &lineWriter{line: func(line []byte) {
			hasPruned = hasPruned || strings.Contains(string(line), "running prune")
		}},
	})
	switch {
	case errors.Is(err, ErrNoRepository):
		return r.checkProbe(ctx) // It may only seem to be gone because its disk isn't mounted.
	case err != nil:
		return r.explainFailedPrune(ctx, err)
	case msgs.hasSkipped:
		return msgs.explain(0, errors.New("it could not load all snapshots"))
	case !hasPruned: // all were gone: an earlier call may have ended before it had pruned
		if _, err := r.write(ctx, call{args: []string{"prune"}}); err != nil {
			return r.explainFailedPrune(ctx, err)
		}
	}
	return nil
}

// explainFailedPrune names the snapshots that keep restic from pruning, if there are any. Otherwise it returns err.
func (r Repository) explainFailedPrune(ctx context.Context, err error) error {
	if errors.Is(err, ErrDamaged) {
		all, _ := r.IDs(ctx) // if these fail, restic's own words have to do
		if broken, _ := r.Broken(ctx, all); len(broken) > 0 {
			return fmt.Errorf("%w: restic frees no space while the backups %.8s lack data; remove them with "+
				"`orch backup rm`, or with `restic forget` if orch doesn't list them", ErrDamaged, broken)
		}
	}
	return err
}
