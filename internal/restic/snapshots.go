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
	all, err := r.loadSnapshots(ctx, nil)
	if len(all) > 0 || !errors.Is(err, ErrDamaged) {
		return all, err
	}
	return r.loadUndamaged(ctx, err)
}

// loadUndamaged returns the snapshots that can be read, and always an error. Since 0.20, restic stops at the first
// damaged snapshot and prints none, so it is asked again without each one that it names. damage is its first error.
func (r Repository) loadUndamaged(ctx context.Context, damage error) ([]Snapshot, error) {
	ids, err := r.IDs(ctx)
	if err != nil {
		return nil, err
	}
	lastErr := damage
	for {
		i := slices.IndexFunc(ids, func(id string) bool { return isDamageOfSnapshot(lastErr, id) })
		if i < 0 { // restic has failed for another reason.
			return nil, lastErr
		}
		ids = slices.Delete(ids, i, i+1)
		if len(ids) == 0 {
			return nil, damage
		}
		var all []Snapshot
		all, lastErr = r.loadSnapshots(ctx, ids)
		if lastErr == nil {
			return all, damage
		}
	}
}

// loadSnapshots runs `restic snapshots` once. Without ids, it asks for all.
func (r Repository) loadSnapshots(ctx context.Context, ids []string) ([]Snapshot, error) {
	out, msgs, err := r.output(ctx, append([]string{"snapshots", "--json"}, ids...)...)
	if err != nil {
		return nil, err
	}
	var all []Snapshot
	err = json.Unmarshal(out, &all)
	if msgs.hasSkipped {
		err = msgs.explain(0, errSkipped)
	} else if err != nil {
		return nil, fmt.Errorf("cannot read restic's list of snapshots: %w", err)
	}
	slices.SortStableFunc(all, func(a, b Snapshot) int { return a.Time.Compare(b.Time) })
	return all, err
}

// existing returns those of some ids, which may be short, whose snapshots the target lists. Damaged ones are among
// them. Since 0.20, restic fails if it is given the id of a snapshot that is gone.
func (r Repository) existing(ctx context.Context, ids []string) ([]string, error) {
	if err := checkIDs(ids); err != nil || len(ids) == 0 {
		return nil, err
	}
	listed, err := r.IDs(ctx)
	if err != nil {
		return nil, err
	}
	var found []string
	for _, id := range ids {
		if slices.ContainsFunc(listed, func(full string) bool { return strings.HasPrefix(full, id) }) {
			found = append(found, id)
		}
	}
	return found, nil
}

// Forget removes snapshots, and the data that only they have used. Those that are gone already are no error.
func (r Repository) Forget(ctx context.Context, ids []string) error {
	if len(ids) == 0 {
		return nil
	}
	ids, err := r.existing(ctx, ids)
	if errors.Is(err, ErrNoRepository) {
		return r.checkProbe(ctx) // It may only seem to be gone because its disk isn't mounted.
	}
	if err != nil {
		return err
	}
	if err := r.removeSnapshots(ctx, ids); err != nil {
		return err
	}
	// This also follows if all were gone, because an earlier call may have ended before it had pruned.
	if _, err := r.write(ctx, call{args: []string{"prune"}}); err != nil {
		return r.explainFailedPrune(ctx, err)
	}
	return nil
}

// removeSnapshots removes snapshots that exist, and leaves their data. With --prune, restic 0.17 and 0.18 would also
// delete the data of a snapshot that they have failed to remove.
func (r Repository) removeSnapshots(ctx context.Context, ids []string) error {
	if len(ids) == 0 {
		return nil
	}
	msgs, err := r.write(ctx, call{args: append([]string{"forget"}, ids...)})
	if err == nil && msgs.hasSkipped {
		return msgs.explain(0, errSkipped)
	}
	return err
}

// explainFailedPrune names the snapshots that keep restic from pruning, if there are any. Otherwise it returns err.
func (r Repository) explainFailedPrune(ctx context.Context, err error) error {
	if errors.Is(err, ErrDamaged) {
		all, _ := r.IDs(ctx) // if these fail, restic's own words have to do
		if broken, _ := r.findBroken(ctx, all); len(broken) > 0 {
			return fmt.Errorf("%w: restic frees no space while the backups %.8s lack data; remove them with "+
				"`orch backup rm`, or with `restic forget` if orch doesn't list them", ErrDamaged, broken)
		}
	}
	return err
}
