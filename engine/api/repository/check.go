package repository

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/internal/restic"
)

// maxCorrupt is how many corrupt files a check names. Once they are removed, the next check names more.
const maxCorrupt = 20

// WithCheck does the RepositoryCheck of a run, if it has one, around the function that makes its backup. It adds what
// it has found to that function's result.
func WithCheck(
	ctx context.Context, repo restic.Repository, run *api.BackupRun, backUp func() (*api.BackupWork, error),
) (*api.BackupWork, error) {
	check := run.RepositoryCheck
	if check == nil {
		return backUp()
	}
	snapshots, damage, err := listAndRepair(ctx, repo, run)
	if err != nil && !errors.Is(err, restic.ErrNoRepository) { // a missing repository is left to the backup
		return nil, err
	}
	// check.Whole has the backups that the engine believes to be intact, and check.Broken those known to lack data.
	readable, unreadable := splitByReadability(check.Whole, damage.Corrupt)
	corrupt := damage.Corrupt[:min(len(damage.Corrupt), maxCorrupt)]

	work, err := backUp()
	if err != nil {
		if len(corrupt) > 0 {
			err = fmt.Errorf("%w; move these corrupt files out of %s: %s", err, repo.URL, strings.Join(corrupt, ", "))
		}
		return work, err
	}
	// If the repository has lost a backup that the engine knows, the engine needs to learn which ones are left.
	if !hasAllBackups(snapshots, slices.Concat(check.Whole, check.Broken)) {
		work.Remaining = append(snapshots, work.Snapshot)
	}
	if damage.Found == "" {
		return work, nil
	}

	// Only now look for backups that lack data, because the new one may have saved that data again. While there is
	// corrupt data, any backup may depend on it, so none is singled out.
	var broken []string
	if !api.HasCorruptData(corrupt) { // a corrupt snapshot file only affects its own backup
		broken, err = repo.Broken(ctx, append(readable, work.Snapshot))
		if err != nil {
			return nil, fmt.Errorf("cannot check the backups after a repair of the repository: %w", err)
		}
		if slices.Contains(broken, work.Snapshot) {
			return nil, fmt.Errorf("%w even after a repair (restic: %s): check the target's disk",
				restic.ErrDamaged, damage.Found)
		}
	}
	work.Damage = &api.RepositoryDamage{Found: damage.Found, Corrupt: corrupt, Broken: append(broken, unreadable...)}
	return work, nil
}

// listAndRepair returns the full ids of a repository's snapshots, and then checks and repairs it as a run asks.
func listAndRepair(ctx context.Context, repo restic.Repository, run *api.BackupRun) ([]string, restic.Damage, error) {
	snapshots, err := repo.IDs(ctx)
	if err != nil {
		return snapshots, restic.Damage{}, err
	}
	check := run.RepositoryCheck
	damage, err := repo.Repair(ctx,
		restic.Check{Part: check.Part, Parts: check.Parts, Whole: check.Whole, Corrupt: run.Backup.GetCorrupt()})
	return snapshots, damage, err
}

// splitByReadability divides backups by whether the file of their snapshot is among the corrupt ones.
func splitByReadability(shortIDs, corruptFiles []string) (readable, unreadable []string) {
	for _, id := range shortIDs {
		if anyHasPrefix(corruptFiles, "snapshots/"+id) {
			unreadable = append(unreadable, id)
		} else {
			readable = append(readable, id)
		}
	}
	return readable, unreadable
}

func hasAllBackups(snapshots, shortIDs []string) bool {
	for _, id := range shortIDs {
		if !anyHasPrefix(snapshots, id) {
			return false
		}
	}
	return true
}

func anyHasPrefix(all []string, prefix string) bool {
	return slices.ContainsFunc(all, func(s string) bool { return strings.HasPrefix(s, prefix) })
}
