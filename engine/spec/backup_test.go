package spec_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/spec"
)

// backedUp returns a stack whose service db has a volume with a backup, which the job check verifies.
func backedUp() *api.StackSpec {
	hour := durationpb.New(time.Hour)
	task := func(mounts ...*api.Mount) *api.TaskSpec {
		return &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "x", Mounts: mounts}
	}
	data := &api.Mount{Type: api.MountVolume, Source: "data", Target: "/data"}
	return &api.StackSpec{
		Name: "shop",
		Services: []*api.ServiceSpec{
			{Name: "check", Mode: api.ModeJob, Job: &api.JobPolicy{Completions: 1, Parallelism: 1}, Task: task()},
			{Name: "db", Mode: api.ModeReplicated, Replicas: 1, Task: task(data)},
		},
		Volumes: []*api.VolumeSpec{{Name: "data", Backup: &api.BackupSpec{
			Target: "offsite", Every: hour, Keep: &api.BackupKeep{Daily: 1}, Consistency: api.ConsistencyPause,
			Service: "db", MaxPause: hour, Timeout: hour, Verify: "check",
		}}},
	}
}

func TestInvalidBackups(t *testing.T) {
	assert.NoError(t, spec.Validate(backedUp()))
	for want, change := range map[string]func(*api.StackSpec, *api.BackupSpec){
		"it is external":         func(s *api.StackSpec, _ *api.BackupSpec) { s.Volumes[0].External = true },
		"isn't on one node":      func(s *api.StackSpec, _ *api.BackupSpec) { s.Volumes[0].Unpinned = true },
		"a driver or options":    func(s *api.StackSpec, _ *api.BackupSpec) { s.Volumes[0].Driver = "zfs" },
		"name needs task.slot":   func(s *api.StackSpec, _ *api.BackupSpec) { s.Volumes[0].Replica = true },
		"not the name of a":      func(_ *api.StackSpec, b *api.BackupSpec) { b.Target = "s3:host/bucket" },
		"every must be at least": func(_ *api.StackSpec, b *api.BackupSpec) { b.Every = durationpb.New(time.Second) },
		"keep no earlier backup": func(_ *api.StackSpec, b *api.BackupSpec) { b.Keep = nil },
		"one that loads it":      func(_ *api.StackSpec, b *api.BackupSpec) { b.Consistency = api.ConsistencyDump },
		"can't contain secrets": func(_ *api.StackSpec, b *api.BackupSpec) {
			b.Before = []string{api.SecretPlaceholder("password", false)}
		},
		`no service "check" that mounts`: func(_ *api.StackSpec, b *api.BackupSpec) { b.Service = "check" },
		`no job "db"`:                    func(_ *api.StackSpec, b *api.BackupSpec) { b.Verify = "db" },
		"must mount no volume": func(s *api.StackSpec, _ *api.BackupSpec) {
			s.Services[0].Task.Mounts = s.Services[1].Task.Mounts
		},
		`snapshot names volume "dta"`: func(s *api.StackSpec, _ *api.BackupSpec) {
			s.Services[1].Update = &api.RolloutPolicy{Snapshot: []string{"dta"}}
		},
	} {
		s := backedUp()
		change(s, s.Volumes[0].Backup)
		assert.ErrorContains(t, spec.Validate(s), want)
	}
}

func TestCommandsOfABackupNeedOneService(t *testing.T) {
	s := backedUp()
	other := &api.ServiceSpec{Name: "app", Task: &api.TaskSpec{Mounts: []*api.Mount{
		{Type: api.MountVolume, Source: "data", ReadOnly: true},
	}}}
	s.Services = append(s.Services, other)
	s.Volumes[0].Backup.Before = []string{"sync"}
	assert.Equal(t, "db", spec.BackupService(s, s.Volumes[0]), "beside a reader")
	other.Task.Mounts[0].ReadOnly = false
	assert.Empty(t, spec.BackupService(s, s.Volumes[0]), "beside another writer")
	s.Volumes[0].Backup.Before = nil
	assert.Equal(t, "app", spec.BackupService(s, s.Volumes[0]), "without commands")
}
