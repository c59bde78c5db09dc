package restic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"orch/internal/lazyregexp"
)

// Check says how closely Repair looks.
type Check struct {
	// It reads the data of one of Parts parts, counted from 1. With 0, it compares the target's files with the index,
	// and may take trees from the cache.
	Part, Parts uint32
	Whole       []string // ids of the snapshots that aren't known to lack data; gaps in others are no news
	Corrupt     []string // from the last check
}

// Damage is what Repair has found.
type Damage struct {
	Found   string   // the first sign of it; "": there is none
	Corrupt []string // paths of the files with wrong content that restic can't remove
}

// Repair checks the repository, and has its index forget what is lost, so that the next backup saves that again. It
// removes no snapshot. Nobody may prune meanwhile.
func (r Repository) Repair(ctx context.Context, c Check) (d Damage, err error) {
	if c.Parts == 0 {
		isSound, err := r.looksSound(ctx, c.Whole)
		if err != nil || isSound { // This is the usual case, and cheap thanks to the cache.
			return d, err
		}
	}
	// The node's cache hides damage, and may itself be what is damaged.
	work, err := r.temporaryCache()
	if err != nil {
		return d, err
	}
	defer os.RemoveAll(work)
	if r.CacheDir, err = filepath.Abs(work); err != nil {
		return d, err
	}
	var f findings
	if f, d.Found, err = r.checkStructure(ctx, c.Whole); err != nil {
		return d, err
	}
	if f.failure != nil { // also for known gaps, as their packs may have been put back
		_, err := r.write(ctx, call{args: []string{"rebuild-index"}})
		canWait := d.Found == "" && errors.Is(err, ErrLocked) // Nothing new is lost, so a later check may do it.
		if err != nil && !canWait {
			return d, fmt.Errorf("%w, and %w: %w", ErrDamaged, ErrIndex, err)
		}
	}
	if strings.Contains(f.wrongIndex, "error loading index") { // That has ended the check early, so it is repeated.
		if f, err = r.check(ctx, 0, 0); err != nil {
			return d, err
		}
	}
	if f.unreadable != "" { // Only reading all packs tells which of them is corrupt.
		c.Part, c.Parts = 1, 1
	}
	if c.Parts == 0 {
		return d, nil
	}
	return r.repairData(ctx, c, d)
}

// looksSound reports whether a check that uses the node's cache finds no new damage.
func (r Repository) looksSound(ctx context.Context, whole []string) (bool, error) {
	var newDamage string
	var loads bool
	err := r.Overlap(func() (err error) {
		_, newDamage, err = r.checkStructure(ctx, whole)
		return err
	}, func() error {
		loads = r.loadsWithoutCache(ctx)
		return nil
	})
	return newDamage == "" && loads, err
}

func (r Repository) temporaryCache() (string, error) {
	if r.CacheDir == "" {
		return os.MkdirTemp("", "orch-restic-")
	}
	return emptyCache(filepath.Join(r.CacheDir, "restores"))
}

// repairData reads packs, salvages those that restic can, and adds its findings to d. r has a temporary cache.
func (r Repository) repairData(ctx context.Context, c Check, d Damage) (Damage, error) {
	f, err := r.checkData(ctx, c)
	if err != nil {
		return d, err
	}
	if len(f.salvageable) > 0 { // restic leaves copies of the packs in its working directory, so that is temporary.
		repair := call{args: append([]string{"repair", "packs"}, f.salvageable...), dir: r.CacheDir}
		if _, err := r.write(ctx, repair); err != nil {
			return d, fmt.Errorf("%w, and its files can't be repaired: %w", ErrDamaged, err)
		}
	}
	d.Found = cmp.Or(d.Found, f.unreadable)
	isSalvaged := func(file string) bool { return slices.Contains(f.salvageable, path.Base(file)) }
	d.Corrupt = slices.DeleteFunc(f.corrupt, isSalvaged)
	return d, nil
}

// loadsWithoutCache reports whether the target's own index and snapshot files can be read, as every restore needs them.
// No snapshot has the tag, so restic reads nothing else.
func (r Repository) loadsWithoutCache(ctx context.Context) bool {
	r.CacheDir = ""
	_, msgs, err := r.output(ctx, "stats", "--tag=none")
	return err == nil && !msgs.hasSkipped
}

// checkStructure also returns the first sign of damage that wasn't known, or "".
func (r Repository) checkStructure(ctx context.Context, whole []string) (f findings, newDamage string, err error) {
	f, err = r.check(ctx, 0, 0)
	newDamage = cmp.Or(f.wrongIndex, f.unreadable)
	if err != nil || newDamage != "" {
		return f, newDamage, err
	}
	if f.failure == nil {
		return f, "", nil
	}
	if f.gap == "" && !errors.Is(f.failure, ErrDamaged) { // The check has failed without any sign of damage.
		return f, "", f.failure
	}
	// The check fails for as long as any snapshot lacks data. That is only new if one of the whole ones does.
	whole, err = r.existing(ctx, whole)
	if err != nil {
		return f, "", err
	}
	if ok, err := r.areWhole(ctx, whole); ok || err != nil {
		return f, "", err
	}
	return f, cmp.Or(f.gap, f.failure.Error()), nil
}

// checkData reads a part of the data. While a file that is known to be corrupt is there, it reads little else.
func (r Repository) checkData(ctx context.Context, c Check) (findings, error) {
	if len(c.Corrupt) > 0 {
		f, err := r.checkPartWith(ctx, c.Corrupt[0])
		staysCorrupt := slices.Contains(f.corrupt, c.Corrupt[0]) && len(f.salvageable) == 0
		if err != nil || staysCorrupt {
			f.corrupt = slices.Clone(c.Corrupt) // The others may not have been read, so they still count as corrupt.
			return f, err
		}
	}
	f, err := r.check(ctx, c.Part, c.Parts)
	if err != nil {
		return f, err
	}
	hasOnlyGaps := f.gap != "" && f.unreadable == ""
	if len(f.corrupt) > 0 || hasOnlyGaps { // The findings explain why restic has failed.
		return f, nil
	}
	return f, f.failure
}

// checkPartWith reads the smallest part of the data that includes a file. restic assigns packs to parts by the first
// byte of their ids, and counts the parts from 1.
func (r Repository) checkPartWith(ctx context.Context, file string) (findings, error) {
	firstByte, _ := strconv.ParseUint(fmt.Sprintf("%.2s", path.Base(file)), 16, 8)
	return r.check(ctx, uint32(firstByte)+1, 256)
}

// indexWords say that a file of the index is unreadable, or may be lost. With a cache, restic 0.16 doesn't name a
// corrupt index file, but it does say which snapshot or pack it can't load.
var indexWords = lazyregexp.New(`<index/|^invalid data returned$|` +
	`not found in (repository|index)|[uU]nknown blob|blob <\S+> not found`)

// readWithNewIndex rebuilds the index from the packs, and repeats a read that has failed with the given messages.
func (r Repository) readWithNewIndex(ctx context.Context, c call, msgs *messages) (*messages, error) {
	switch _, err := r.write(ctx, call{args: []string{"rebuild-index"}}); {
	case errors.Is(err, ErrReadOnly):
		return msgs, fmt.Errorf("%w%s, and %w in a rehearsal; a real restore does that, and so does "+
			"`orch backup run` for this data on the real cluster", ErrDamaged, msgs.quote(), ErrIndex)
	case err != nil:
		return msgs, fmt.Errorf("%w, and %w: %w", ErrDamaged, ErrIndex, err)
	case msgs.hasDelivered(c):
		return msgs, fmt.Errorf("%w%s; its index is rebuilt now, so try once more", ErrDamaged, msgs.quote())
	}
	return r.read(ctx, c)
}
