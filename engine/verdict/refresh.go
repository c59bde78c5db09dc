package verdict

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/prose"
	"orch/internal/shellwords"
)

// A new image may change its data so that the old one no longer starts. The rollback of a refresh then fails as well,
// and only the backup from before the refresh leads back.

// relapseTime is how long after a rollback a failure of the old image may still be due to the new one's data.
const relapseTime = 10 * time.Minute

// MayNeedRestore reports whether RestoreAdvice may have anything to say about a stack, and so needs its releases.
func MayNeedRestore(s *api.StackStatus) bool {
	isRunning := !s.Stopped && !s.Removed
	if !isRunning || s.Outcome == api.OutcomeSucceeded {
		return false
	}
	// A rollback may wait for minutes for an old image that keeps failing, and does so again after each resume.
	v := OfStack(s)
	isRollbackBlocked := v.Change.State == api.ChangeBlocked && slices.ContainsFunc(s.Services, isRollingBack)
	return v.NeedsOperator() || isRollbackBlocked
}

func isRollingBack(svc *api.ServiceStatus) bool {
	return svc.Rollout.GetPhase() == api.PhaseRollback && svc.Rollout.Outcome == ""
}

// RestoreAdvice returns how to get a stack back to its old images and data after its newest release, a refresh with
// backups, has failed. It returns "" for any other release, and if the rollback has worked. releases are the stack's,
// in any order.
func RestoreAdvice(s *api.StackStatus, releases []*api.Release) string {
	var refresh *api.Release
	var lastGood uint64
	for _, r := range releases {
		if r.Number == s.Release {
			refresh = r
		} else if r.Number < s.Release && r.Outcome == api.OutcomeSucceeded {
			lastGood = max(lastGood, r.Number)
		}
	}
	if len(refresh.GetRefresh().GetBackups()) == 0 || lastGood == 0 || !MayNeedRestore(s) {
		return ""
	}
	var services, ids, restores, volumes []string
	for _, backup := range refresh.Refresh.Backups {
		writers := strandedWriters(s, refresh, backup.Volume)
		if len(writers) == 0 {
			continue
		}
		volumes = append(volumes, backup.Volume)
		id := (&api.Backup{Id: backup.Id}).ShortID()
		services = append(services, writers...)
		ids = append(ids, id)
		restores = append(restores,
			fmt.Sprintf("`orch volume restore %s --backup %s`", shellwords.Quote(backup.Volume), id))
	}
	if len(restores) == 0 {
		return ""
	}
	slices.Sort(services)
	backups := "backup " + ids[0]
	if len(ids) > 1 {
		backups = "backups " + prose.List(ids)
	}
	// The stack is stopped first, because no volume is restored while a rollout waits for an operator, and because a
	// service that is still on the new image would change the restored data again. The rollback starts the stack.
	advice := fmt.Sprintf("only if `orch logs %[3]s` shows that the old image of %[1]s can't use the data that the "+
		"new one has left, return to %[2]s from before the refresh, which drops what was written since: run "+
		"`orch stack stop %[3]s`, then %[4]s, then `orch stack rollback %[3]s %[5]d`",
		prose.List(slices.Compact(services)), backups, s.Stack, strings.Join(restores, ", then "), lastGood)
	keepsLaterCommits := func(h spec.History) bool {
		isRestored := func(name string) bool { return slices.Contains(volumes, api.VolumeID(s.Stack, name)) }
		return h.Commands == nil && isRestored(h.Of) && !isRestored(h.Volume)
	}
	// The archive of postgres() notices that its database lacks commits, and its warning has the command for them.
	if slices.ContainsFunc(spec.Histories(refresh.Spec), keepsLaterCommits) {
		advice += "; the archive keeps the later commits, and `orch doctor` soon says how to get them back, which " +
			"drops what clients write until then"
	}
	return advice
}

// strandedWriters returns the services that a refresh has changed, that write to a volume, and that haven't returned to
// their old image in good health.
func strandedWriters(s *api.StackStatus, refresh *api.Release, volume string) (names []string) {
	folders := spec.FoldersOf(refresh.Spec)
	writesToIt := func(d spec.Data) bool {
		return d.Writes && spec.MayName(d.Name, strings.TrimPrefix(volume, s.Stack+"/"))
	}
	for _, svc := range s.Services {
		task := spec.Find(refresh.Spec.Services, svc.Name).GetTask()
		data := spec.DataOf(refresh.Spec, folders, svc.Name, task)
		if slices.ContainsFunc(data, writesToIt) && isStranded(s, svc, refresh) {
			names = append(names, svc.Name)
		}
	}
	return names
}

// isStranded reports whether a refresh has left a service on its new image for want of a way back, or failing.
func isStranded(s *api.StackStatus, svc *api.ServiceStatus, refresh *api.Release) bool {
	rollout := svc.Rollout
	if rollout.GetRelease() != refresh.Number || len(rollout.Journal) == 0 {
		return false // the new image has never run
	}
	if rollout.Kept {
		return true // the old image was tried, and has failed
	}
	v := OfService(s, svc)
	isFaultElsewhere := v.Health.Cause.GetNode() != "" || v.Health.Cause.GetDependency() != ""
	if v.IsHealthy() || isFaultElsewhere {
		return false
	}
	if rollout.Outcome != api.OutcomeRolledBack {
		return true
	}
	// The old image has started again. A failure that only begins much later has another cause.
	since := v.Health.Since
	return since != nil && since.AsTime().Before(rollout.EndedAt.AsTime().Add(relapseTime))
}
