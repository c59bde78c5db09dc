package volume

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"orch/engine/api/volumeorders"
	"orch/internal/atomicfile"
	"orch/internal/wake"
)

// replacedAt returns when another copy took the place of one on this node, as by a move, or the zero time. The node
// records that itself, because a cluster that is restored from an older backup would start tasks on the outdated copy.
func (k *Keeper) replacedAt(id string, generation uint64) time.Time {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.replacements.At(k.rows(k.orders), id, generation)
}

// remember updates the record of replaced copies, and has saveLoop write it if it has changed; k.mu is held.
func (k *Keeper) remember(all volumeorders.Replacements) {
	if !slices.Equal(all, k.replacements) {
		k.replacements = all
		k.unsaved.Set()
	}
}

func loadReplacements(file string) (all volumeorders.Replacements, err error) {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &all)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read which volumes were replaced: %w; delete %s and restart orch", err, file)
	}
	return all, nil
}

// saveLoop writes the replacements to their file after each change, until ctx ends.
func (k *Keeper) saveLoop(ctx context.Context) {
	save := func() {
		k.mu.Lock()
		text, err := json.Marshal(k.replacements)
		k.mu.Unlock()
		if err == nil {
			err = atomicfile.WriteFile(k.cfg.File, text, 0o600)
		}
		if err != nil {
			k.cfg.Logger.Warn("cannot record which volumes were replaced", "error", err)
			wake.Sleep(ctx, scanEvery)
			k.unsaved.Set()
		}
	}
	k.unsaved.Each(ctx, save)
	select { // A change just before the end is saved too.
	case <-k.unsaved.C():
		save()
	default:
	}
}
