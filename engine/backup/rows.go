package backup

import (
	"slices"
	"time"

	"orch/engine/api"
)

// What the rows of backups say, and how to pick from lists of them.

func isVerified(b *api.Backup) bool { return b.GetCheck().GetOk() }

func isRefuted(b *api.Backup) bool { return b.GetCheck() != nil && !b.Check.Ok }

func isGood(b *api.Backup) bool { return !isRefuted(b) }

// lacksData reports whether a check of its repository has refuted a backup. Such a check is only recorded if it fails.
func lacksData(b *api.Backup) bool { return b.Check.GetOfRepository() }

// takenAt returns when a backup was taken. For nil, it returns the Unix epoch, which is before any backup.
func takenAt(b *api.Backup) time.Time { return b.GetTakenAt().AsTime() }

// lastChecked returns the backup that was last restored for a check, or nil.
func lastChecked(backups []*api.Backup) (last *api.Backup) {
	for _, b := range backups {
		if b.Check == nil || b.Check.OfRepository { // a check of the repository restores nothing
			continue
		}
		if last == nil || b.Check.At.AsTime().After(last.Check.At.AsTime()) {
			last = b
		}
	}
	return last
}

// preferGood returns the first good backup, or the first one if all are refuted, or nil if there is none.
func preferGood(backups []*api.Backup) *api.Backup {
	if good := first(backups, isGood); good != nil {
		return good
	}
	return firstOrNil(backups)
}

func filter[T any](all []T, keep func(T) bool) (kept []T) {
	for _, row := range all {
		if keep(row) {
			kept = append(kept, row)
		}
	}
	return kept
}

// first returns the first row that meets a condition, or nil.
func first[T any](all []T, is func(T) bool) (found T) {
	if i := slices.IndexFunc(all, is); i >= 0 {
		return all[i]
	}
	return found
}

func firstOrNil[T any](all []*T) *T {
	if len(all) == 0 {
		return nil
	}
	return all[0]
}
