package restic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"orch/internal/lazyregexp"
)

// findings is what `restic check` has said. Each text is its first message of that kind, or "".
type findings struct {
	wrongIndex  string   // the index can't be read, or has packs that the target lacks
	gap         string   // a snapshot needs something that the index lacks
	unreadable  string   // a file has the wrong content
	corrupt     []string // the paths of such files; those of snapshots have only the start of the id
	salvageable []string // ids of the packs that restic offers to repair
	failure     error    // nil: it has found nothing
}

var (
	wrongIndexWords = lazyregexp.New(`^pack \w+: (does not exist|unexpected file size)|^error: error loading index`)
	gapWords        = lazyregexp.New(`not found in (repository|index)$`)
	unreadableWords = lazyregexp.New(`ciphertext verification failed|(invalid|wrong) data returned`)
	corruptPack     = lazyregexp.New(
		`(?:ID does not match, want|^pack) ([0-9a-f]{64})(?:, got| contains \d+ errors)`)
	corruptSnapshot = lazyregexp.New(`(?:^error: .*<snapshot/|load snapshot )([0-9a-f]+).*` +
		`(invalid data returned|too short|ciphertext verification failed)`)
)

// take notes what a line of restic's standard error says. It returns true to keep the line out of the call's messages.
func (f *findings) take(raw []byte) bool {
	line := string(raw)
	short := fmt.Sprintf("%.200s", strings.ToValidUTF8(line, "?"))
	pack, snapshot := corruptPack.FindStringSubmatch(line), corruptSnapshot.FindStringSubmatch(line)
	ids, isOffer := strings.CutPrefix(line, "restic repair packs ")
	switch {
	case gapWords.MatchString(line): // It is withheld, because the name of a user's file in it might match a cause.
		f.gap = cmp.Or(f.gap, "a backup needs data that the index lacks")
		return true
	case isOffer:
		f.salvageable = slices.DeleteFunc(strings.Fields(ids), func(id string) bool { return len(id) != idLength })
	case wrongIndexWords.MatchString(line):
		f.wrongIndex = cmp.Or(f.wrongIndex, short)
	case pack != nil:
		f.unreadable = cmp.Or(f.unreadable, short)
		f.corrupt = append(f.corrupt, "data/"+pack[1][:2]+"/"+pack[1])
	case snapshot != nil:
		f.unreadable = cmp.Or(f.unreadable, short)
		f.corrupt = append(f.corrupt, "snapshots/"+snapshot[1])
	case unreadableWords.MatchString(line) && !strings.Contains(line, "<index/"): // An index can be rebuilt.
		f.unreadable = cmp.Or(f.unreadable, short)
	}
	return strings.HasPrefix(line, "error for tree ")
}

// check checks the structure and, unless parts is 0, a part of the data. An error means that it couldn't. It takes no
// lock, which would be an exclusive one: restic lists files in an order that is safe while others add backups.
func (r Repository) check(ctx context.Context, part, parts uint32) (f findings, err error) {
	c := call{args: []string{"--no-lock", "check", "--quiet", "--with-cache"}, take: f.take}
	if parts > 0 {
		c.args = append(c.args, fmt.Sprintf("--read-data-subset=%d/%d", part, parts))
	}
	_, f.failure = r.run(ctx, c)
	if f.failure == nil {
		return findings{}, nil // Any complaint was about a request that has succeeded on a retry.
	}
	if !mayBeDamage(f.failure) {
		return f, f.failure
	}
	// `check` doesn't name a snapshot that was written with another key, but `snapshots` does. Only the messages of
	// that call matter.
	if f.unreadable != "" && len(f.corrupt) == 0 {
		r.run(ctx, call{args: []string{"--no-lock", "snapshots"}, take: f.take})
	}
	if slices.ContainsFunc(f.corrupt, func(path string) bool { return strings.HasPrefix(path, "snapshots/") }) {
		err = r.completeSnapshotPaths(ctx, f.corrupt)
	}
	slices.Sort(f.corrupt)
	f.corrupt = slices.Compact(f.corrupt)
	return f, err
}

// mayBeDamage reports whether restic has failed without naming another cause, such as the network.
func mayBeDamage(err error) bool {
	failed, ok := errors.AsType[*failure](err)
	return ok && (failed.kind == nil || failed.kind == ErrDamaged)
}

// completeSnapshotPaths replaces the short ids in the paths of snapshots, so that an operator can delete those files.
func (r Repository) completeSnapshotPaths(ctx context.Context, paths []string) error {
	ids, err := r.IDs(ctx)
	for _, id := range ids {
		full := "snapshots/" + id
		if i := slices.IndexFunc(paths, func(short string) bool { return strings.HasPrefix(full, short) }); i >= 0 {
			paths[i] = full
		}
	}
	return err
}

// Broken returns those of some snapshots that need data which the index lacks. Those that are gone don't count.
func (r Repository) Broken(ctx context.Context, ids []string) ([]string, error) {
	ids, err := r.existing(ctx, ids)
	if err != nil {
		return nil, err
	}
	return r.findBroken(ctx, ids)
}

// findBroken is like Broken, for snapshots that exist.
func (r Repository) findBroken(ctx context.Context, ids []string) ([]string, error) {
	switch whole, err := r.areWhole(ctx, ids); {
	case whole || err != nil:
		return nil, err
	case len(ids) == 1:
		return ids, nil
	}
	// restic doesn't say which of them is broken, so they are bisected.
	first, err := r.findBroken(ctx, ids[:len(ids)/2])
	if err != nil {
		return nil, err
	}
	second, err := r.findBroken(ctx, ids[len(ids)/2:])
	return slices.Concat(first, second), err
}

// areWhole asks for the size of some snapshots, as `restic check` can't be limited to them and doesn't name any. They
// must exist.
func (r Repository) areWhole(ctx context.Context, ids []string) (bool, error) {
	if len(ids) == 0 {
		return true, nil
	}
	_, msgs, err := r.output(ctx, append([]string{"stats", "--mode=raw-data"}, ids...)...)
	if err == nil && msgs.hasSkipped {
		err = msgs.explain(0, errSkipped)
	}
	if errors.Is(err, ErrDamaged) {
		return false, nil
	}
	return err == nil, err
}
