package clusterapi_test

import (
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
)

// composeWriter is writerOf for the volume v of a Compose file.
func composeWriter(replicas int32) *api.StackSpec {
	s := writerOf("s", &api.VolumeSpec{Name: "v"}, replicas)
	s.Services[0].Labels = map[string]string{spec.ComposeSemanticsLabel: "2"}
	return s
}

func (d *desk) mustDeploy(stack *api.StackSpec) *api.ApplyResponse {
	d.Helper()
	out, err := d.tryDeploy(stack, &api.ApplyRequest{})
	require.NoError(d, err)
	return out.Msg
}

// runUnchecked starts a stack as an earlier version of orch would have.
func (d *desk) runUnchecked(stack *api.StackSpec) {
	d.Helper()
	spec.Normalize(stack)
	_, err := d.world.Apply(stack, "run")
	require.NoError(d, err)
	require.NoError(d, d.world.Advance(time.Minute))
}

func (d *desk) rollBackTo(release uint64) {
	d.Helper()
	_, err := d.RollbackStack(d.Context(), connect.NewRequest(&api.RollbackStackRequest{Stack: "s", Release: release}))
	require.NoError(d, err)
	require.NoError(d, d.world.Advance(time.Minute))
}

func (d *desk) scaleWriter(replicas int32) error {
	_, err := d.ScaleService(d.Context(), connect.NewRequest(&api.ScaleServiceRequest{
		Service: "s/db", Replicas: replicas,
	}))
	require.NoError(d, d.world.Advance(time.Minute))
	return err
}

func TestComposeReplicasAndJobsGetOneCopy(t *testing.T) {
	folder := composeWriter(2)
	folder.Volumes = nil
	folder.Services[0].Task.Mounts = []*api.Mount{{Type: api.MountBind, Source: "/srv/v", Target: "/d"}}
	job := writerOf("s", &api.VolumeSpec{Name: "v"}, 0)
	job.Services[0].Mode = api.ModeJob
	job.Services[0].Job = &api.JobPolicy{Completions: 2, Parallelism: 2}
	for name, stack := range map[string]*api.StackSpec{"volume": composeWriter(2), "folder": folder, "job": job} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t)
			require.Empty(t, d.mustDeploy(stack).Warnings)
			require.Len(t, d.View().VolumesOf("s"), 1)
		})
	}
}

func TestTheDefaultOfOneCopyRestartsNothing(t *testing.T) {
	d := newDesk(t)
	d.mustDeploy(composeWriter(1))
	require.ErrorContains(t, d.scaleWriter(2), "can't have 2 replicas")
	version := d.View().Service("s/db").Version
	d.mustDeploy(composeWriter(2))
	require.Equal(t, version, d.View().Service("s/db").Version)
	require.False(t, d.mustDeploy(composeWriter(2)).Changed)
	require.NoError(t, d.scaleWriter(4))
	require.Len(t, d.View().VolumesOf("s"), 1)
}

func TestSplitDataStaysDeployable(t *testing.T) {
	d := newDesk(t)
	d.runUnchecked(composeWriter(2))
	require.Len(t, d.View().VolumesOf("s"), 2)
	require.Contains(t, d.mustDeploy(composeWriter(2)).Warnings[0], "each node has its own copy")
	require.NoError(t, d.scaleWriter(1))
	d.rollBackTo(1)
}

func TestReplicasThatCannotShareANodeNeedAChoice(t *testing.T) {
	d := newDesk(t)
	stack := composeWriter(2)
	stack.Services[0].Placement = &api.Placement{MaxPerNode: 1}
	_, err := d.tryDeploy(stack, &api.ApplyRequest{})
	require.ErrorContains(t, err, "x-orch-copies")
	stack.Volumes[0].Copies = api.CopiesPerNode
	d.mustDeploy(stack)
}

func TestServicesOnlyShareMemoryOnOneNode(t *testing.T) {
	sharing := func(near string) *api.StackSpec {
		options := map[string]string{"type": "tmpfs", "device": "tmpfs"}
		s := writerOf("s", &api.VolumeSpec{Name: "v", Shared: true, Options: options}, 1)
		web := container("web")
		web.Task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "v", Target: "/d", Shared: true}}
		web.Placement = &api.Placement{Near: near}
		s.Services = append(s.Services, web)
		return s
	}
	d := newDesk(t)
	_, err := d.tryDeploy(sharing(""), &api.ApplyRequest{})
	require.ErrorContains(t, err, "in the memory of each node")
	d.mustDeploy(sharing("db"))

	d = newDesk(t)
	d.runUnchecked(sharing(""))
	d.mustDeploy(sharing(""))
}

func TestARollbackKeepsTheDefaultBackups(t *testing.T) {
	d := newDesk(t)
	version := func(command string) *api.StackSpec {
		s := writerOf("s", &api.VolumeSpec{Name: "v"}, 1)
		s.Services[0].Task.Command = []string{command}
		return s
	}
	d.mustDeploy(version("first"))
	d.mustDeploy(version("second"))
	target := &api.BackupTarget{Name: "offsite", Url: "/b", Sealed: []byte("x"), KeyDigest: "k"}
	_, err := d.Propose(t.Context(), &api.Command{Kind: &api.Command_PutBackupTarget{PutBackupTarget: target}})
	require.NoError(t, err)
	_, err = d.RunBackup(t.Context(), connect.NewRequest(&api.RunBackupRequest{Subject: "s", Kind: api.RunBackup}))
	require.ErrorContains(t, err, "deploy the stack again")
	d.mustDeploy(version("second"))

	d.rollBackTo(0)
	inForce := d.View().ReleaseInForce("s").Spec
	require.Equal(t, "offsite", inForce.Volumes[0].Backup.GetTarget())
	require.Equal(t, []string{"first"}, inForce.Services[0].Task.Command, "release 3 has only added the backup")
}

func TestAStoppedStackDoesNotStartBesideASecondWriter(t *testing.T) {
	d := newDesk(t)
	set := func(stack, action string) error {
		_, err := d.SetStack(t.Context(), connect.NewRequest(&api.SetStackRequest{Name: stack, Action: action}))
		require.NoError(t, d.world.Advance(time.Minute))
		return err
	}
	owner := func() *api.StackSpec { return writerOf("s", &api.VolumeSpec{Name: "v"}, 1) }
	d.mustDeploy(owner())
	require.NoError(t, set("s", api.StackStop))
	d.mustDeploy(writerOf("repair", &api.VolumeSpec{Name: "orch_s_v", External: true}, 1))

	require.ErrorContains(t, set("s", api.StackStart), `stop stack "repair" first`)
	_, err := d.tryDeploy(owner(), &api.ApplyRequest{})
	require.ErrorContains(t, err, `stop stack "repair" first`)
	require.NoError(t, set("repair", api.StackStop))
	require.NoError(t, set("s", api.StackStart))
}

func TestTakingARouteOverWithoutTheDataIsARisk(t *testing.T) {
	site := func(stack, takeOver string) *api.StackSpec {
		s := writerOf(stack, &api.VolumeSpec{Name: "v"}, 1)
		s.Services[0].Ports = []*api.PortSpec{{Target: 80, Protocol: api.ProtocolTCP, Mode: api.PortIngress}}
		s.Services[0].Routes = []*api.RouteSpec{
			{Host: "shop.test", Path: "/", Port: 80, Tls: api.TLSOff, TakeOver: takeOver},
		}
		return s
	}
	d := newDesk(t)
	d.mustDeploy(site("old", ""))
	_, err := d.tryDeploy(site("new", ""), &api.ApplyRequest{})
	require.ErrorContains(t, err, `starts without what stack "old" has in v`)
	_, err = d.tryDeploy(site("new", "old"), &api.ApplyRequest{})
	require.ErrorContains(t, err, "--accept second-stack")
	_, err = d.tryDeploy(site("new", "old"), &api.ApplyRequest{Accept: []string{api.RiskSecondStack}})
	require.NoError(t, err)
	d.mustDeploy(site("new", "old"))

	require.NoError(t, d.world.SetStack("old", api.StackStop))
	require.NoError(t, d.world.SetStack("new", api.StackStop))
	_, err = d.tryDeploy(site("third", ""), &api.ApplyRequest{})
	require.ErrorContains(t, err, "--accept second-stack")
	_, err = d.tryDeploy(site("third", ""), &api.ApplyRequest{NoStart: true})
	require.NoError(t, err)
}

func TestAMigrationDoesNotRunWithoutItsSnapshot(t *testing.T) {
	app := func(web, job string) *api.StackSpec {
		s := writerOf("s", &api.VolumeSpec{Name: "v"}, 1)
		svc := s.Services[0]
		svc.Task.Command = []string{web}
		svc.Update = &api.RolloutPolicy{Parallelism: "1", Order: api.OrderStopFirst, Snapshot: []string{"v"}}
		svc.DependsOn = []*api.Dependency{{Service: "migrate", Condition: api.ConditionDone}}
		migrate := container("migrate")
		migrate.Mode, migrate.Replicas, migrate.Job = api.ModeJob, 0, &api.JobPolicy{Completions: 1, Parallelism: 1}
		migrate.Task.Command = []string{job}
		s.Services = append(s.Services, migrate)
		return s
	}
	d := newDesk(t)
	d.world.JobsEnd = true
	d.mustDeploy(app("1", "1"))
	d.mustDeploy(app("1", "1"))
	_, err := d.tryDeploy(app("1", "2"), &api.ApplyRequest{})
	require.ErrorContains(t, err, `job "migrate" would run without a snapshot of volume "v"`)
	d.mustDeploy(app("2", "2"))
	d.mustDeploy(app("3", "2"))
	d.rollBackTo(1)
}
