package backup

import (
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
func (u period) of(b *api.Backup) int64 { return u.number(b.TakenAt.AsTime()) }

// promised returns for how many periods a backup's own policy would have kept it, had the schedule run as declared.
// For example, a policy that keeps 3 hourly backups and takes one every 6 hours keeps each for 18 hours.
func (u period) promised(b *api.Backup) int64 {
	periodsPerBackup := max(1, float64(b.Spec.GetEvery().AsDuration())/float64(u.length))
	return int64(math.Ceil(periodsPerBackup * float64(u.count(b.Spec.GetKeep()))))
}

// expire returns the backups of a track that are given up now that it has a new one. t may be nil. Retention runs at
// no other time, so nothing expires while backups fail. The caller also skips it if the repository is damaged.
func (p *pass) expire(t *track, made *api.Backup) (expired []*api.Backup) {
	if t == nil || t.spec == nil {
		return nil
	}
	if p.leap != 0 || p.now.Before(heldUntil(p.v)) { // the clock may be wrong, or the cluster was just restored
		return nil
	}
	// The list is newest first. A track makes one backup at a time, so made was taken after all the others.
	all := slices.Concat([]*api.Backup{made}, t.usable)
	kept := retained(all, t.spec.Keep, p.now)
	for i, b := range all {
		// A preview's backup expires with its stack (orphan.go), so it replaces none that is permanent.
		if made.Disposable && !b.Disposable {
			continue
		}
		if t.isCluster() && i < keptStates {
			continue // the newest few backups of the cluster's state stay, whatever their periods
		}
		// A database's backup also stays while a backup of its files needs it as a match (isFollowed).
		if !kept[b] && !t.isBeingRead(b) && !t.isFollowed(b) {
			expired = append(expired, expiredAt(b, p.now))
		}
	}
	return expired
}

func expiredAt(b *api.Backup, now time.Time) *api.Backup {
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
	for _, u := range periods {
		groups := u.group(all)
		for _, b := range newestGoodOfEach(groups, u.count(keep)) {
			kept[b] = true
		}
		for _, group := range groups {
			for i, b := range group {
				if u.isStillPromised(b, group[:i], now) {
					kept[b] = true
				}
			}
		}
	}
	return kept
}

// group splits a list of backups, newest first, into one list for each period that has any.
func (u period) group(all []*api.Backup) (groups [][]*api.Backup) {
	for len(all) > 0 {
		n := 1
		for n < len(all) && u.of(all[n]) == u.of(all[0]) {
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
func (u period) isStillPromised(b *api.Backup, newer []*api.Backup, now time.Time) bool {
	periodsAgo := u.number(now.UTC()) - u.of(b)
	if periodsAgo >= u.promised(b) {
		return false
	}
	return !slices.ContainsFunc(newer, func(other *api.Backup) bool { return u.replaces(other, b) })
}

// replaces reports whether a newer backup of the same period takes over the promise of an older one.
func (u period) replaces(newer, older *api.Backup) bool {
	switch {
	case u.promised(newer) < u.promised(older):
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
