package refresh_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/image/refresh"
	"orch/engine/image/tags"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// The transcripts engine/simulate/simtest/testdata/refresh_*.txt show most rules. These tests have the rest.

// outdated returns a world in which the stack app has a newer image, and an open window. edit changes the stack first.
func outdated(t *testing.T, edit func(*api.StackSpec, *api.ServiceSpec)) *simulate.World {
	w := simtest.New()
	w.JobsEnd = true
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	web := &api.ServiceSpec{
		Name: "web", Mode: api.ModeReplicated, Replicas: 1, Refresh: &api.RefreshPolicy{Hours: "12:00-14:00"},
		Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "web:1@" + simulate.Digest("old")},
	}
	stack := &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{web}}
	edit(stack, web)
	_, err := w.Apply(stack, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Hour))
	row := &api.Tag{Id: tags.RowID(w.State.View(), tags.Use{Tag: "web:1"}), Images: []*api.TagImage{
		{Digest: simulate.Digest("old")}, {Digest: simulate.Digest("new"), SeenAt: timestamppb.New(w.Now)},
	}}
	_, err = w.Propose(&api.Command{Kind: &api.Command_ChangeTags{ChangeTags: &api.ChangeTags{Put: []*api.Tag{row}}}})
	require.NoError(t, err)
	return w
}

// requireOutlook checks that Next and Outlook agree. An empty reason means that the refresh is due.
func requireOutlook(t *testing.T, w *simulate.World, reason string) {
	t.Helper()
	v := w.State.View()
	step, _ := refresh.Next(v, w.Now, nil)
	at, whyNot := refresh.Outlook(v, tags.Uses(v, "app")[0], w.Now)
	if reason == "" {
		require.Empty(t, whyNot)
		require.Equal(t, w.Now, at)
		require.Equal(t, []string{"web:1@" + simulate.Digest("new")}, step.Images)
		require.Nil(t, step.Backups)
		return
	}
	require.Contains(t, whyNot, reason)
	require.Zero(t, at)
	require.Nil(t, step)
}

func TestClustersThatRefreshNothing(t *testing.T) {
	for reason, set := range map[string]*api.SetCluster{
		"rehearsal":  {Lineage: &api.Lineage{Rehearsal: true}},
		"turned off": {TagCheckInterval: simulate.Duration(0)},
	} {
		w := outdated(t, func(*api.StackSpec, *api.ServiceSpec) {})
		_, err := w.Propose(&api.Command{Kind: &api.Command_SetCluster{SetCluster: set}})
		require.NoError(t, err)
		requireOutlook(t, w, reason)
	}
}

func TestMounts(t *testing.T) {
	volume := func() *api.Mount { return &api.Mount{Type: api.MountVolume, Source: "data"} }
	nfs := map[string]string{"type": "nfs", "o": "addr=10.0.0.1", "device": ":/data"}
	for name, c := range map[string]struct {
		mount  *api.Mount
		volume *api.VolumeSpec
		reason string
	}{
		"tmpfs":     {mount: &api.Mount{Type: api.MountTmpfs}},
		"socket":    {mount: &api.Mount{Type: api.MountBind, Source: "/srv/app.sock"}},
		"device":    {mount: &api.Mount{Type: api.MountBind, Source: "/dev/ttyUSB0"}},
		"read-only": {&api.Mount{Type: api.MountVolume, Source: "data", ReadOnly: true}, &api.VolumeSpec{}, ""},
		"shared folder": {
			mount: &api.Mount{Type: api.MountBind, Source: "/srv/data", Shared: true}, reason: "host folder /srv/data",
		},
		"no backup":      {volume(), &api.VolumeSpec{}, `volume "data" has no backups`},
		"network volume": {volume(), &api.VolumeSpec{Options: nfs}, "back it up yourself"},
	} {
		t.Run(name, func(t *testing.T) {
			requireOutlook(t, outdated(t, func(stack *api.StackSpec, web *api.ServiceSpec) {
				c.mount.Target = "/data"
				web.Task.Mounts = []*api.Mount{c.mount}
				if c.volume != nil {
					c.volume.Name = "data"
					stack.Volumes = []*api.VolumeSpec{c.volume}
				}
			}), c.reason)
		})
	}
}

func TestWhoNeedsAPolicy(t *testing.T) {
	for name, c := range map[string]struct {
		mode   string
		policy *api.RefreshPolicy
		reason string
	}{
		"a job's sidecar follows":            {mode: api.ModeJob},
		"a sidecar has its service's policy": {api.ModeReplicated, &api.RefreshPolicy{Hours: "13:00-15:00"}, ""},
		"a sidecar's service needs a policy": {api.ModeReplicated, nil, "set it for other too"},
	} {
		t.Run(name, func(t *testing.T) {
			w := outdated(t, func(stack *api.StackSpec, web *api.ServiceSpec) {
				side := &api.Sidecar{Name: "side", Start: "before", Restart: "alone", Task: web.Task}
				other := &api.ServiceSpec{Name: "other", Mode: c.mode, Replicas: 1, Refresh: c.policy}
				other.Task = &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "x:1", Sidecars: []*api.Sidecar{side}}
				if c.mode == api.ModeJob {
					other.Job = &api.JobPolicy{Completions: 1, Parallelism: 1}
				}
				stack.Services = append(stack.Services, other)
			})
			requireOutlook(t, w, c.reason)
			require.Equal(t, c.reason == "", w.Standings("app")[0].Automatic)
		})
	}
}

func TestNoPolicyHasNoOutlook(t *testing.T) {
	w := outdated(t, func(_ *api.StackSpec, web *api.ServiceSpec) { web.Refresh = nil })
	v := w.State.View()
	at, whyNot := refresh.Outlook(v, tags.Uses(v, "app")[0], w.Now)
	require.Zero(t, at)
	require.Empty(t, whyNot)
	step, wake := refresh.Next(v, w.Now, nil)
	require.Nil(t, step)
	require.Zero(t, wake)
}

func TestStandingsSayWhatComesNext(t *testing.T) {
	w := outdated(t, func(*api.StackSpec, *api.ServiceSpec) {})
	standing := w.Standings("app")[0]
	require.True(t, standing.Automatic)
	require.Equal(t, w.Now, standing.RefreshAt.AsTime())
	require.Empty(t, standing.Reason)

	v := w.State.View()
	step, _ := refresh.Next(v, w.Now, nil)
	refused := refresh.Refusals{}.With(v, step, errors.New("it has no grant"), w.Now)
	standing.RefreshAt = nil
	refresh.AddOutlooks(v, []*api.ImageStanding{standing}, refused, w.Now)
	require.Nil(t, standing.RefreshAt)
	require.Contains(t, standing.Reason, "was refused: it has no grant")

	w = outdated(t, func(_ *api.StackSpec, web *api.ServiceSpec) {
		web.Task.Mounts = []*api.Mount{{Type: api.MountBind, Source: "/srv/web", Target: "/data"}}
	})
	require.Nil(t, w.Standings("app")[0].RefreshAt)
	require.Contains(t, w.Standings("app")[0].Reason, "writes to the host folder /srv/web")
}

func TestStandingsWithoutAPolicySayWhatSpeaksAgainstARefresh(t *testing.T) {
	w := outdated(t, func(_ *api.StackSpec, web *api.ServiceSpec) {
		web.Refresh = nil
		web.Update = &api.RolloutPolicy{OnFailure: api.OnFailureRollback}
	})
	reason := func() string { return w.Standings("app")[0].Reason }
	require.Empty(t, reason())

	newer := proto.CloneOf(w.State.View().Release("app", 1).Spec)
	newer.Services[0].Task.Image = "web:1@" + simulate.Digest("new")
	w.Break(newer.Services[0].Task.Image, "exit 1", -1, -1)
	_, err := w.Apply(newer, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Hour))
	require.Contains(t, reason(), "try it again with `orch stack refresh app web`")

	row := proto.CloneOf(w.State.View().Tags()[0])
	row.Failure = &api.TagFailure{Problem: "401 Unauthorized"}
	_, err = w.Propose(&api.Command{Kind: &api.Command_ChangeTags{ChangeTags: &api.ChangeTags{Put: []*api.Tag{row}}}})
	require.NoError(t, err)
	require.Contains(t, reason(), "can't be checked: 401 Unauthorized")

	require.NoError(t, w.SetStack("app", api.StackStop))
	require.Contains(t, reason(), "`orch stack start app`")
}

func TestAStandingNamesTheReleaseThatInstallsItsImage(t *testing.T) {
	w := outdated(t, func(stack *api.StackSpec, web *api.ServiceSpec) {
		task := &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "x:1"}
		stack.Services = append(stack.Services,
			&api.ServiceSpec{Name: "xdb", Mode: api.ModeReplicated, Replicas: 1, Task: task})
		web.DependsOn = []*api.Dependency{{Service: "xdb", Condition: "ready"}}
	})
	// web waits for its turn behind the database, so it still has the old image.
	newer := proto.CloneOf(w.State.View().Release("app", 1).Spec)
	newer.Services[0].Task.Image = "web:1@" + simulate.Digest("new")
	newer.Services[1].Task.Image = "x:2"
	newer.Services[1].Update = &api.RolloutPolicy{Monitor: durationpb.New(time.Minute)}
	_, err := w.Apply(newer, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Second))

	standing := w.Standings("app")[0]
	require.Equal(t, api.ImageOutdated, standing.State)
	require.Contains(t, standing.Reason, "release 2 is already installing it")
}

// refreshTo makes an operator's refresh of a stack's only service.
func refreshTo(t *testing.T, w *simulate.World, stack, image string) {
	base := w.State.View().Stack(stack).Release
	s := proto.CloneOf(w.State.View().Release(stack, base).Spec)
	s.Services[0].Task.Image = image
	put := &api.PutRelease{
		Release:  &api.Release{Stack: stack, Spec: s, CausePhrase: phrase.Refresh("web"), Refresh: &api.Refresh{}},
		Versions: map[string]string{"web": spec.Version(s.Services[0].Task)}, BaseRelease: base,
	}
	_, err := w.Propose(&api.Command{Kind: &api.Command_PutRelease{PutRelease: put}})
	require.NoError(t, err)
	require.NoError(t, w.Advance(20*time.Minute))
}

func TestAnOperatorsRefreshThatIsRolledBackHoldsNothingUp(t *testing.T) {
	w := outdated(t, func(_ *api.StackSpec, web *api.ServiceSpec) {
		web.Update = &api.RolloutPolicy{OnFailure: api.OnFailureRollback}
	})
	bad := "web:1@" + simulate.Digest("bad")
	w.Break(bad, "exit 1", -1, -1)
	refreshTo(t, w, "app", bad)
	require.Equal(t, api.OutcomeRolledBack, w.State.View().Release("app", 2).Outcome)
	requireOutlook(t, w, "")
}

func TestAnImageThatHasBrokenAStackGoesToNoOther(t *testing.T) {
	w := outdated(t, func(_ *api.StackSpec, web *api.ServiceSpec) {
		web.Refresh.Hours = "00:00-24:00"
		web.Update = &api.RolloutPolicy{OnFailure: api.OnFailureRollback, Order: api.OrderStopFirst}
	})
	oldImage, newImage := "web:1@"+simulate.Digest("old"), "web:1@"+simulate.Digest("new")
	deploy := func(stack, image string) {
		s := proto.CloneOf(w.State.View().Release("app", 1).Spec)
		s.Name = stack
		s.Services[0].Refresh = nil
		s.Services[0].Task.Image = image
		_, err := w.Apply(s, "run")
		require.NoError(t, err)
		require.NoError(t, w.Advance(20*time.Minute))
	}
	deploy("clean", oldImage)
	deploy("broken", oldImage)
	w.Break(newImage, "exit 1", -1, -1)
	refreshTo(t, w, "clean", newImage)
	requireOutlook(t, w, "")

	w.Break(oldImage, "the data is from a newer version", -1, -1)
	refreshTo(t, w, "broken", newImage)
	requireOutlook(t, w, "has left stack broken in need of an operator, in its release 2")
	require.NoError(t, w.Advance(2*time.Hour)) // its turn no longer holds up the other stacks
	require.NoError(t, w.SetStack("broken", api.StackStop))
	require.NoError(t, w.Advance(time.Minute))
	requireOutlook(t, w, "has left stack broken in need of an operator")
	require.NoError(t, w.SetStack("broken", api.StackStart))
	require.NoError(t, w.Signal("broken/web", api.SignalResume))
	requireOutlook(t, w, "has left stack broken in need of an operator")
	w.Mend(oldImage)
	deploy("broken", oldImage)
	requireOutlook(t, w, "has left stack broken in need of an operator")

	w.Mend(newImage)
	refreshTo(t, w, "clean", newImage)
	requireOutlook(t, w, "")
}
