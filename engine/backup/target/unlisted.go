package target

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/api/repository"
	"orch/engine/security/seal"
	"orch/engine/state"
	"orch/internal/restic"
)

// Unlisted looks on all targets for a snapshot of a volume that has no row, by the start of its id. It returns what the
// repository knows of it.
func Unlisted(ctx context.Context, v state.View, key seal.Key, volume, id string) (*api.Backup, error) {
	const shown = 5
	notes := ""
	for _, t := range v.BackupTargets() {
		b, others, err := unlistedOn(ctx, v, key, t, volume, id)
		switch {
		case err != nil:
			notes += fmt.Sprintf("; on target %q: %v", t.Name, err)
		case b != nil:
			return b, nil
		case len(others) > 0:
			notes += fmt.Sprintf("; the newest unlisted ones on target %q are %s",
				t.Name, strings.Join(others[max(0, len(others)-shown):], ", "))
		}
	}
	return nil, fmt.Errorf("%q has no backup %q; `orch backup ls %[1]s` lists them%[3]s", volume, id, notes)
}

// unlistedOn is Unlisted for one target. It also describes the other snapshots without rows there, oldest first.
func unlistedOn(
	ctx context.Context, v state.View, key seal.Key, t *api.BackupTarget, volume, id string,
) (b *api.Backup, others []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	opened, err := Repository(key, t, volume)
	if err != nil {
		return nil, nil, err
	}
	repo := repository.Open(opened, "") // without a cache
	all, err := repo.Snapshots(ctx)
	if errors.Is(err, restic.ErrNoRepository) {
		return nil, nil, nil
	}
	// A damaged repository lists some snapshots despite its error, which only counts if the wanted one isn't there.
	for _, s := range all {
		if v.Backup(volume, s.ID) != nil {
			continue
		}
		switch {
		case !strings.HasPrefix(s.ID, id):
			others = append(others, fmt.Sprintf("%.8s (%s)", s.ID, s.Time.UTC().Format("2006-01-02 15:04 MST")))
		case b != nil:
			return nil, nil, errors.New("several ids start like that, so give more of it")
		default:
			b = backupOf(s, volume, t.Name)
		}
	}
	if b != nil {
		b.Size, err = repo.Size(ctx, b.Id)
	}
	return b, others, err
}

// backupOf returns as much of a row as a snapshot provides.
func backupOf(s restic.Snapshot, volume, target string) *api.Backup {
	b := &api.Backup{Subject: volume, Id: s.ID, Target: target, TakenAt: timestamppb.New(s.Time)}
	if s.Host != "orch" { // restic's host is the name of the copy, if it has one: see hostOf in agent/backup
		b.Copy = s.Host
	}
	if s.IsDump() {
		b.Spec = &api.BackupSpec{Consistency: api.ConsistencyDump}
	}
	return b
}
