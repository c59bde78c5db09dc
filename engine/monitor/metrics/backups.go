package metrics

import (
	"time"

	"orch/engine/api"
	"orch/engine/backup"
)

// backupGauge declares a metric for each copy of a volume with backups, and for the cluster's state on each target.
func backupGauge(name, help string) family {
	return gauge("backup_"+name, help, "stack", "subject", "copy", "target")
}

var (
	backupGood = backupGauge("last_good_timestamp_seconds",
		"When the last good backup was taken; 0 if there is none.")
	backupVerified = backupGauge("last_verified_timestamp_seconds",
		"When the newest backup that has passed its check was taken; 0 if there is none.")
	backupLate = backupGauge("late", "Whether the last good backup is too old, whatever the reason: 1 or 0.")
	backupOK   = backupGauge("ok", "Whether the backups are neither late, failing nor refuted: 1 or 0.")
	backupSize = backupGauge("size_bytes", "Size of the data in the last good backup.")
	backupTook = backupGauge("duration_seconds", "How long the last good backup took.")
	backupHeld = backupGauge("pause_seconds", "How long tasks were frozen or stopped for the last good backup.")
	checkTook  = backupGauge("recovery_seconds", "How long it took to restore and check the newest verified backup.")
)

func (c *Cluster) backups(out samples, now time.Time) {
	for _, st := range backup.Statuses(c.View, now, "") {
		if st.State == api.BackupOff || st.Spec == nil { // its age only grows, and nobody should be alerted to that
			continue
		}
		labels := []string{api.StackOfSubject(st.Subject), st.Subject, st.Copy, st.Target}
		out.add(backupGood, float64(st.Last.GetTakenAt().GetSeconds()), labels...)
		out.add(backupVerified, float64(st.Verified.GetTakenAt().GetSeconds()), labels...)
		out.flag(backupLate, st.State == api.BackupLate, labels...)
		out.flag(backupOK, st.State == api.BackupOK || st.State == api.BackupPending, labels...)
		if b := st.Last; b != nil {
			out.add(backupSize, float64(b.Size), labels...)
			out.add(backupTook, b.Took.AsDuration().Seconds(), labels...)
			out.add(backupHeld, b.Paused.AsDuration().Seconds(), labels...)
		}
		if b := st.Verified; b != nil {
			out.add(checkTook, b.Check.Took.AsDuration().Seconds(), labels...)
		}
	}
}
