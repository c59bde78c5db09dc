package backup

import (
	"maps"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// keepRequested is how long a backup that an operator has asked for is kept at least.
const keepRequested = 48 * time.Hour

// period is one of the units of BackupKeep.
type period struct {
	count  func(*api.BackupKeep) uint32
	length time.Duration
	number func(time.Time) int64 // of the period that a time in UTC is in; they are consecutive
}

const day = 24 * time.Hour

// dayNumber returns the number of whole days since the Unix epoch.
func dayNumber(t time.Time) int64 { return t.Unix() / 86400 }

var periods = []period{
	{(*api.BackupKeep).GetHourly, time.Hour, func(t time.Time) int64 { return t.Unix() / 3600 }},
	{(*api.BackupKeep).GetDaily, day, dayNumber},
	// Weeks start on Monday, three days before the Unix epoch.
	{(*api.BackupKeep).GetWeekly, 7 * day, func(t time.Time) int64 { return (dayNumber(t) + 3) / 7 }},
	{(*api.BackupKeep).GetMonthly, 30 * day, func(t time.Time) int64 { return int64(t.Year()*12 + int(t.Month())) }},
	{(*api.BackupKeep).GetYearly, 365 * day, func(t time.Time) int64 { return int64(t.Year()) }},
}

// of returns the number of the period in which a backup was taken.
func (unit period) of(b *api.Backup) int64 { return unit.number(b.TakenAt.AsTime()) }

// promisedPeriods returns for how many periods a backup's own policy would have kept it, had the schedule run as
// declared. For example, a policy that keeps 3 hourly backups and takes one every 6 hours keeps each for 18 hours.
func (unit period) promisedPeriods(b *api.Backup) int64 {
	periodsPerBackup := max(1, float64(b.Spec.GetEvery().AsDuration())/float64(unit.length))
	return int64(math.Ceil(periodsPerBackup * float64(unit.count(b.Spec.GetKeep()))))
}

// expire returns the backups of a track that are given up now that it has a new one. t may be nil. Retention runs at
// no other time, so nothing expires while backups fail. The caller also skips it if the repository is damaged.
func (p *pass) expire(t *track, made *api.Backup) (expired []*api.Backup) {
	if t == nil || !t.isDeclared() {
		return nil
	}
	if p.doubtsClock() || p.now.Before(keepAllUntil(p.v)) {
		return nil
	}
	// The list is newest first. A track makes one backup at a time, so made was taken after all the others.
	all := slices.Concat([]*api.Backup{made}, t.unexpired)
	kept := retained(all, t.spec.Keep, p.now)
	maps.Copy(kept, p.mayBeAdvised(t, all))
	for i, b := range all {
		// A preview's backup expires with its stack (orphan.go), so it replaces none that is permanent.
		if made.Disposable && !b.Disposable {
			continue
		}
		if t.isCluster() && i < keptStates {
			continue // the newest few backups of the cluster's state stay, whatever their periods
		}
		if !kept[b] && !t.isBeingRead(b) && !t.isNeededBySet(b) {
			expired = append(expired, asExpired(b, p.now))
		}
	}
	return expired
}

func asExpired(b *api.Backup, now time.Time) *api.Backup {
	b = proto.CloneOf(b)
	b.ExpiredAt = timestamppb.New(now)
	return b
}

// retained returns which of a track's backups, newest first, are kept.
func retained(all []*api.Backup, keep *api.BackupKeep, now time.Time) map[*api.Backup]bool {
	// The newest backup, the newest verified one and the last one checked always stay. A nil key does no harm.
	kept := map[*api.Backup]bool{all[0]: true, first(all, isVerified): true, lastChecked(all): true}
	for _, b := range all {
		if b.By != "" && now.Sub(b.TakenAt.AsTime()) < keepRequested {
			kept[b] = true
		}
	}
	for _, unit := range periods {
		groups := unit.group(all)
		for _, b := range newestGoodOfEach(groups, unit.count(keep)) {
			kept[b] = true
		}
		for _, group := range groups {
			for i, b := range group {
				if unit.isStillPromised(b, group[:i], now) {
					kept[b] = true
				}
			}
		}
	}
	return kept
}

// group splits a list of backups, newest first, into one list for each period that has any.
func (unit period) group(all []*api.Backup) (groups [][]*api.Backup) {
	for len(all) > 0 {
		n := 1
		for n < len(all) && unit.of(all[n]) == unit.of(all[0]) {
			n++
		}
		groups = append(groups, all[:n])
		all = all[n:]
	}
	return groups
}

// newestGoodOfEach is the rule of the current policy: it keeps the newest good backup of each of the latest periods
// that have one.
func newestGoodOfEach(groups [][]*api.Backup, count uint32) (kept []*api.Backup) {
	for _, group := range groups {
		if good := first(group, isGood); good != nil && uint32(len(kept)) < count {
			kept = append(kept, good)
		}
	}
	return kept
}

// isStillPromised is the rule of a backup's own policy: it stays for the promised time, unless one of the newer
// backups of its period replaces it. So a deployer can't delete it by changing the policy or by causing backups.
func (unit period) isStillPromised(b *api.Backup, newer []*api.Backup, now time.Time) bool {
	periodsAgo := unit.number(now.UTC()) - unit.of(b)
	if periodsAgo >= unit.promisedPeriods(b) {
		return false
	}
	return !slices.ContainsFunc(newer, func(other *api.Backup) bool { return unit.replaces(other, b) })
}

// replaces reports whether a newer backup of the same period takes over the promise of an older one.
func (unit period) replaces(newer, older *api.Backup) bool {
	switch {
	case unit.promisedPeriods(newer) < unit.promisedPeriods(older):
		return false // it will go sooner
	case isRefuted(newer) && isGood(older):
		return false
	case newer.Generation != older.Generation, newer.Size < older.Size/2:
		return false // the data was replaced in between, or much of it was deleted
	case newer.By != "" && older.By == "":
		return false // an operator's backup doesn't replace one of the schedule
	}
	return true
}

// isNeededBySet reports whether a database's backup has to stay as the match for a backup of its files.
func (t *track) isNeededBySet(b *api.Backup) bool {
	return slices.ContainsFunc(t.set, func(other *track) bool { return other.rank > t.rank && other.needsAsMatch(b) })
}

// needsAsMatch reports whether a track needs a backup of an earlier track to complete one of its own sets.
func (t *track) needsAsMatch(b *api.Backup) bool {
	if follows(t.openRun(api.RunBackup), b) {
		return true
	}
	// The newest complete set always stays whole, so that a restore finds a match.
	newestInSet := first(t.unexpired, func(own *api.Backup) bool {
		return isGood(own) && len(own.Set.GetFollows()) > 0
	})
	if follows(newestInSet, b) {
		return true
	}
	// Older sets only stay whole if both have the same policy. Otherwise this track's would override the other's.
	return slices.ContainsFunc(t.unexpired, func(own *api.Backup) bool {
		return follows(own, b) && proto.Equal(own.Spec.GetKeep(), b.Spec.GetKeep())
	})
}
