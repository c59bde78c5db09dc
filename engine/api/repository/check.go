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
	if err != nil && !errors.Is(err, restic.ErrNoRepository) { // the backup creates a missing repository
		return nil, err
	}

	work, err := backUp()
	if err != nil {
		if corrupt := firstCorruptFiles(damage); len(corrupt) > 0 { // restic can't remove them by itself
			err = fmt.Errorf("%w; move these corrupt files out of %s: %s", err, repo.URL, strings.Join(corrupt, ", "))
		}
		return work, err
	}
	// If the repository has lost a backup that the engine knows, the engine needs to learn which ones are left.
	knownToEngine := slices.Concat(check.Whole, check.Broken)
	if !hasAllBackups(snapshots, knownToEngine) {
		work.Remaining = append(snapshots, work.Snapshot) // the list is from before the backup
	}
	if damage.Found == "" {
		return work, nil
	}
	// This comes after the backup, which may have saved again what the older ones were lacking.
	work.Damage, err = assessDamage(ctx, repo, damage, check.Whole, work.Snapshot)
	if err != nil {
		return nil, err
	}
	return work, nil
}

// assessDamage finds out which of the backups that were intact can't be restored after a repair. It is an error if that
// includes the new backup.
func assessDamage(
	ctx context.Context, repo restic.Repository, damage restic.Damage, wereIntact []string, newBackup string,
) (*api.RepositoryDamage, error) {
	// A corrupt snapshot file only affects its own backup.
	readable, unreadable := splitByReadability(wereIntact, damage.Corrupt)
	result := &api.RepositoryDamage{Found: damage.Found, Corrupt: firstCorruptFiles(damage), Broken: unreadable}
	if api.HasCorruptData(result.Corrupt) {
		return result, nil // any backup may depend on a corrupt data file, so none is singled out
	}
	lackingData, err := repo.Broken(ctx, append(readable, newBackup))
	if err != nil {
		return nil, fmt.Errorf("cannot check the backups after a repair of the repository: %w", err)
	}
	if slices.Contains(lackingData, newBackup) {
		return nil, fmt.Errorf("%w even after a repair (restic: %s): check the target's disk",
			restic.ErrDamaged, damage.Found)
	}
	result.Broken = append(lackingData, unreadable...)
	return result, nil
}

func firstCorruptFiles(d restic.Damage) []string { return d.Corrupt[:min(len(d.Corrupt), maxCorrupt)] }

// listAndRepair returns the full ids of a repository's snapshots, and checks and repairs it as a run asks.
func listAndRepair(ctx context.Context, repo restic.Repository, run *api.BackupRun) ([]string, restic.Damage, error) {
	check := run.RepositoryCheck
	repo.IsAwaited = run.By != "" // an operator has asked for this run
	var snapshots []string
	var damage restic.Damage
	err := repo.Overlap(func() (err error) {
		snapshots, err = repo.IDs(ctx) // a repair removes no snapshot, so it can't change the list
		return err
	}, func() (err error) {
		damage, err = repo.Repair(ctx,
			restic.Check{Part: check.Part, Parts: check.Parts, Whole: check.Whole, Corrupt: run.Backup.GetCorrupt()})
		return err
	})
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
