package spec

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

// MaxKept is the most backups that one period of `keep` may ask for. Each is a row on every engine.
const MaxKept = 1000

// shortestBackupInterval is the least time between two backups, and between two checks.
const shortestBackupInterval = time.Minute

// DefaultVerifyEvery returns how often backups with a job are verified, unless the playbook says otherwise.
func DefaultVerifyEvery() *durationpb.Duration { return durationpb.New(7 * 24 * time.Hour) }

// MayGetDefaultBackup reports whether a volume that declares no backup gets one, if its cluster has a target.
func MayGetDefaultBackup(stack *api.StackSpec, v *api.VolumeSpec) bool {
	if isPreview := stack.Ttl != nil; isPreview || v.NoBackup {
		return false
	}
	if v.Replica && !isFirstReplicaWorthKeeping(stack, v) {
		return false
	}
	return whyNotCopyable(v) == ""
}

// isFirstReplicaWorthKeeping reports whether a replica volume has a copy for slot 1, which is the one that is backed
// up, and that has data of its own.
func isFirstReplicaWorthKeeping(stack *api.StackSpec, v *api.VolumeSpec) bool {
	svc := Find(stack.Services, BackupService(stack, &api.VolumeSpec{Name: v.Name, Backup: &api.BackupSpec{}}))
	hasSlots := svc.GetMode() == api.ModeReplicated && strings.Contains(v.Name, api.TaskPlaceholder("slot"))
	return hasSlots && !isPostgresEtcd(svc)
}

// DefaultSnapshots returns the volumes that are copied before a service gets a new image: those that it writes to, and
// that are worth a backup by default.
func DefaultSnapshots(stack *api.StackSpec, svc *api.ServiceSpec) (names []string) {
	for _, name := range writtenVolumes(svc) {
		vol := DeclaredVolume(stack, name)
		// A history only grows, so it would no longer fit data that has gone back.
		hasHistory := slices.ContainsFunc(Histories(stack), func(h History) bool {
			return h.Volume == name || MayName(name, h.Of)
		})
		if vol == nil || vol.Replica || hasHistory {
			continue // a replica that has gone back would no longer fit its peers, either
		}
		isDeclared := slices.Contains(svc.Update.GetSnapshot(), name)
		if !isDeclared && MayGetDefaultBackup(stack, vol) {
			names = append(names, name)
		}
	}
	return names
}

// Snapshots returns the volumes that the rollout of a service copies in a release.
func Snapshots(r *api.Release, svc *api.ServiceSpec) []string {
	names := slices.Clip(svc.GetUpdate().GetSnapshot())
	for _, name := range r.GetSnapshots() {
		if svc != nil && writesTo(svc.Task, name) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// DefaultBackup returns backup(target) for a volume of a stack, or nil if no service mounts that.
func DefaultBackup(stack *api.StackSpec, v *api.VolumeSpec, target string) *api.BackupSpec {
	b := &api.BackupSpec{
		Automatic: true, Target: target, Every: durationpb.New(24 * time.Hour), Consistency: api.ConsistencyPause,
		Keep:     &api.BackupKeep{Hourly: 24, Daily: 14, Monthly: 6},
		MaxPause: durationpb.New(30 * time.Second), Timeout: durationpb.New(12 * time.Hour), Origin: v.Origin,
	}
	b.Service = BackupService(stack, &api.VolumeSpec{Name: v.Name, Backup: b})
	if b.Service == "" {
		return nil
	}
	if v.Replica && isPostgresMember(Find(stack.Services, b.Service)) {
		dumpFromPrimary(b)
	}
	return b
}

// BackupService returns the service for the backup of a volume that doesn't name one: writers come before readers,
// then services before jobs, and then the name decides. It returns "" if nothing mounts the volume, or if the backup
// has commands and only the name would decide who runs them.
func BackupService(stack *api.StackSpec, v *api.VolumeSpec) string {
	var writingServices, writingJobs, readingServices, readingJobs []string
	for _, s := range stack.Services {
		if !Mounts(s.Task, v.Name) {
			continue
		}
		isJob := s.Mode == api.ModeJob
		switch writes := writesTo(s.Task, v.Name); {
		case writes && isJob:
			writingJobs = append(writingJobs, s.Name)
		case writes:
			writingServices = append(writingServices, s.Name)
		case isJob:
			readingJobs = append(readingJobs, s.Name)
		default:
			readingServices = append(readingServices, s.Name)
		}
	}
	for _, names := range [][]string{writingServices, writingJobs, readingServices, readingJobs} {
		if len(names) > 1 && len(backupWords(v.Backup)) > 0 {
			return ""
		}
		if len(names) > 0 {
			return slices.Min(names)
		}
	}
	return ""
}

func writesTo(t *api.TaskSpec, volume string) bool {
	return slices.ContainsFunc(t.Mounts, func(m *api.Mount) bool {
		return m.Type == api.MountVolume && m.Source == volume && !m.ReadOnly
	})
}

// backupWords returns the words of the commands of a backup.
func backupWords(b *api.BackupSpec) []string {
	return slices.Concat(b.Dump, b.Restore, b.Before, b.After)
}

// whyNotCopyable returns why orch can't copy a volume's data, or "".
func whyNotCopyable(v *api.VolumeSpec) string {
	switch {
	case v.External:
		return "it is external, and orch never replaces the data of such a volume; take it over with formerly"
	case !IsLocal(v):
		return "its data isn't on one node; use the tools of its storage"
	case v.Driver != "" && v.Driver != "local", len(v.Options) > 0:
		return "it has a driver or options, so orch can't read its files; use the tools of its storage"
	}
	return ""
}

// checkBackups checks the backups of volumes, and the snapshots of rollouts.
func (v *validator) checkBackups() {
	for _, vol := range v.spec.Volumes {
		if vol.Backup == nil {
			continue
		}
		problem := func(format string, args ...any) {
			v.problem(vol.Backup.Origin, "backup of volume %q: %s", vol.Name, fmt.Sprintf(format, args...))
		}
		if why := whyNotCopyable(vol); why != "" {
			problem("orch can't back it up: %s", why)
			continue
		}
		checkBackup(vol.Backup, problem)
		v.checkBackupService(vol, problem)
		v.checkBackupJob(vol.Backup, problem)
	}
	for _, s := range v.spec.Services {
		for _, name := range s.GetUpdate().GetSnapshot() {
			if vol := DeclaredVolume(v.spec, name); vol == nil {
				v.problem(s.Update.Origin, "service %q: snapshot names volume %q, which no service of the stack mounts",
					s.Name, name)
			} else if why := whyNotCopyable(vol); why != "" {
				v.problem(s.Update.Origin, "service %q can't take a snapshot of volume %q: %s", s.Name, name, why)
			}
		}
	}
}

// checkBackup reports what is wrong with a backup by itself.
func checkBackup(b *api.BackupSpec, problem func(string, ...any)) {
	if !IsName(b.Target) {
		problem("%q is not the name of a target, such as \"offsite\"; an admin adds one with "+
			"`orch backup target add NAME URL`", b.Target)
	}
	if b.Every.AsDuration() < shortestBackupInterval {
		problem("every must be at least 1m")
	}
	if b.VerifyEvery != nil && b.VerifyEvery.AsDuration() < shortestBackupInterval {
		problem("verify_every must be at least 1m")
	}
	if b.MaxPause.AsDuration() <= 0 || b.Timeout.AsDuration() <= 0 {
		problem("max_pause and timeout must be longer than 0s")
	}
	keep := b.GetKeep()
	largest := max(keep.GetHourly(), keep.GetDaily(), keep.GetWeekly(), keep.GetMonthly(), keep.GetYearly())
	if largest == 0 {
		problem(`keep would keep no earlier backup: write it as in {"daily": 14}`)
	} else if largest > MaxKept {
		problem("keep has %d backups for one period, more than the %d that it may have", largest, MaxKept)
	}
	switch b.Consistency {
	case api.ConsistencyPause, api.ConsistencyStop, api.ConsistencyLive: // these need no commands
	case api.ConsistencyDump:
		if len(b.Dump) == 0 || len(b.Restore) == 0 {
			problem("a dump needs a command that writes it, and one that loads it")
		}
	default:
		problem("consistency is %q, not one of pause, stop, live, dump", b.Consistency)
	}
	if hasPlaceholder(backupWords(b)) {
		problem(placeholdersInCommands)
	}
}

const placeholdersInCommands = `its commands can't contain secrets, addresses or values of task: they get the task's ` +
	`environment and files, so use ["sh", "-c", "... $NAME"]`

func hasPlaceholder(command []string) bool {
	return slices.ContainsFunc(command, func(word string) bool { return strings.Contains(word, "${orch:") })
}

// checkBackupService reports what is wrong with the service that a backup uses.
func (v *validator) checkBackupService(vol *api.VolumeSpec, problem func(string, ...any)) {
	b := vol.Backup
	switch s := v.services[b.Service]; {
	case b.Service == "": // BackupService couldn't choose one
		problem("several services write to it: say which one runs the commands, with service = \"NAME\"")
	case s == nil || !Mounts(s.Task, vol.Name):
		problem("the stack has no service %q that mounts it", b.Service)
	case vol.Replica && (s.Mode != api.ModeReplicated || !strings.Contains(vol.Name, api.TaskPlaceholder("slot"))):
		// Replica marks a volume that its service can fill again from its peers, so one slot's backup is enough.
		problem(`only the first slot's replica is backed up, so its service needs mode "replicated", and its name ` +
			"needs task.slot")
	case s.Mode == api.ModeJob && len(backupWords(b)) > 0:
		problem("its commands need a task that keeps running, but %q is a job", b.Service)
	}
}

// checkBackupJob reports what is wrong with the job that verifies a backup.
func (v *validator) checkBackupJob(b *api.BackupSpec, problem func(string, ...any)) {
	if b.Verify == "" {
		return
	}
	hasData := func(m *api.Mount) bool { return m.Type == api.MountVolume || (m.Type == api.MountBind && !m.ReadOnly) }
	switch job := v.services[b.Verify]; {
	case job.GetMode() != api.ModeJob:
		problem("the stack has no job %q to verify it", b.Verify)
	case job.Job.GetSchedule() != "":
		problem("job %q has a schedule: leave that out, and set verify_every", b.Verify)
	case slices.ContainsFunc(job.Task.GetMounts(), hasData):
		problem("job %q must mount no volume and no writable path: it gets the restored data instead", b.Verify)
	case len(job.Task.GetSidecars())+len(job.DependsOn) > 0:
		problem("job %q runs alone and without networks, so it can't have sidecars or depends_on", b.Verify)
	}
}

// HowToDeclareBackups returns the advice for a stack whose volumes have no backups, as "declare them …".
func HowToDeclareBackups(s *api.StackSpec) string {
	if s.GetLabels()[ComposeLabel] != "" {
		return "declare them in its Compose file with `x-orch-backup: TARGET` in a volume's definition, or in the " +
			"long syntax of a folder's mount"
	}
	return "declare them in its playbook with `backup = backup(TARGET)`, see `orch doc backup`"
}
