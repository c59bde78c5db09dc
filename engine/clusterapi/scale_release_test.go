package clusterapi_test

import (
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/verdict"
)

// awaitDesk has the stack s, whose release 2 is rolling out web:2.
type awaitDesk struct {
	*desk
	supersede string
}

func newAwaitDesk(t *testing.T, supersede string) awaitDesk {
	d := awaitDesk{newDesk(t), supersede}
	d.deployWeb("web:1")
	d.finish()
	d.deployWeb("web:2")
	return d
}

func (d awaitDesk) deployWeb(image string, others ...*api.ServiceSpec) {
	web := container("web")
	web.Task.Image = image
	web.Update = &api.RolloutPolicy{Monitor: durationpb.New(time.Minute), Supersede: d.supersede}
	d.must(stackOf("s", append(others, web)...))
	require.NoError(d, d.world.Advance(time.Second))
}

func (d awaitDesk) scaleWeb(replicas int32) {
	_, err := d.scale(d.Context(), &api.ScaleServiceRequest{Service: "s/web", Replicas: replicas})
	require.NoError(d, err)
}

func (d awaitDesk) finish() { require.NoError(d, d.world.Advance(time.Hour)) }

// awaited returns the status that a client gets which waits for a release.
func (d awaitDesk) awaited(release uint64) *api.StackStatus {
	return verdict.NewJudge(d.View(), d.world.Now).Release("s", release)
}

func TestWhatBecomesOfAnAwaitedRelease(t *testing.T) {
	abort := func(d awaitDesk) { require.NoError(d, d.world.Signal("s/web", "abort")) }
	for name, c := range map[string]struct {
		do              func(awaitDesk)
		release         uint64
		outcome, change string
	}{
		"a scale carries it on": {func(d awaitDesk) { d.scaleWeb(2) }, 3, "", api.ChangeProgressing},
		"two scales succeed": {func(d awaitDesk) {
			d.scaleWeb(2)
			d.scaleWeb(3)
			d.finish()
		}, 4, api.OutcomeSucceeded, api.ChangeNone},
		"it fails after a scale": {func(d awaitDesk) {
			d.scaleWeb(2)
			abort(d)
			d.finish()
		}, 3, api.OutcomeRolledBack, api.ChangeFailedRestored},
		"a scale follows its failure": {func(d awaitDesk) {
			abort(d)
			d.scaleWeb(2)
			d.finish()
		}, 2, api.OutcomeSuperseded, api.ChangeNone},
		"a deployment replaces it": {func(d awaitDesk) {
			d.deployWeb("web:3")
			d.scaleWeb(2)
		}, 2, api.OutcomeSuperseded, api.ChangeProgressing},
		"a rollback replaces the scale": {func(d awaitDesk) {
			d.scaleWeb(2)
			request := &api.RollbackStackRequest{Stack: "s", Release: 1}
			_, err := d.RollbackStack(d.Context(), connect.NewRequest(request))
			require.NoError(d, err)
			d.finish()
		}, 3, api.OutcomeSuperseded, api.ChangeNone},
		"the stack is stopped": {func(d awaitDesk) {
			require.NoError(d, d.world.SetStack("s", api.StackStop))
			d.finish()
		}, 2, api.OutcomeStopped, api.ChangeNone},
		"the stack is removed": {func(d awaitDesk) {
			require.NoError(d, d.world.SetStack("s", api.StackRemove))
		}, 2, api.OutcomeRemoved, api.ChangeProgressing},
	} {
		t.Run(name, func(t *testing.T) {
			d := newAwaitDesk(t, "")
			c.do(d)
			s := d.awaited(2)
			require.Equal(t, []any{c.release, c.outcome, c.change}, []any{s.Release, s.Outcome, s.Change.State})
		})
	}
}

func TestAScaleIsReplacedByTheNextOne(t *testing.T) {
	d := newAwaitDesk(t, "")
	d.scaleWeb(5)
	d.scaleWeb(2)
	require.Equal(t, api.OutcomeSuperseded, d.awaited(3).Outcome)
}

func TestAScaleKeepsAQueuedRelease(t *testing.T) {
	d := newAwaitDesk(t, api.SupersedeQueue)
	d.deployWeb("web:3", container("cache"))
	d.scaleWeb(2)
	ahead, queued := d.awaited(2), d.awaited(3)
	d.finish()

	require.Contains(t, d.View().Service("s/web").Spec.Task.Image, "web:3")
	require.Equal(t, 2, d.world.Serving("s/web"))
	require.Equal(t, 1, d.world.Serving("s/cache"))
	require.Equal(t, api.OutcomeSucceeded, d.awaited(3).Outcome)
	require.Equal(t, api.ChangeProgressing, ahead.Change.State)
	require.Equal(t, "release 4 is queued behind release 2", queued.Change.Cause.GetText())
}

func TestAScaleOfWhatAQueuedReleaseRemovesKeepsThatRelease(t *testing.T) {
	for name, c := range map[string]struct {
		also    map[string]int32
		serving int
	}{"alone": {nil, 1}, "with another service": {map[string]int32{"s/web": 2}, 2}} {
		t.Run(name, func(t *testing.T) {
			d := awaitDesk{newDesk(t), api.SupersedeQueue}
			setKey := func(value string) {
				request := &api.PutSecretRequest{Name: "key", Value: []byte(value), Replace: true}
				_, err := d.PutSecret(d.Context(), connect.NewRequest(request))
				require.NoError(t, err)
			}
			deploy := func(image string, others ...*api.ServiceSpec) {
				web := container("web")
				web.Task.Image = image
				web.Task.Secrets = []*api.FileRef{{Name: "key", Path: "/key"}}
				web.Update = &api.RolloutPolicy{Monitor: durationpb.New(time.Minute), Supersede: d.supersede}
				s := stackOf("s", append(others, web)...)
				s.Secrets = []*api.SecretSpec{{Name: "key", External: true}}
				d.must(s)
				require.NoError(t, d.world.Advance(time.Second))
			}
			setKey("one")
			deploy("web:1", container("cache"))
			d.finish()
			deploy("web:2", container("cache"))
			deploy("web:3")
			setKey("two")
			_, err := d.scale(d.Context(), &api.ScaleServiceRequest{Service: "s/cache", Replicas: 2, Also: c.also})
			require.NoError(t, err)
			d.finish()

			require.Contains(t, d.View().Service("s/web").Spec.Task.Image, "web:3")
			require.Equal(t, c.serving, d.world.Serving("s/web"))
			require.Nil(t, d.View().Service("s/cache"))
		})
	}
}

func TestAReleaseProgressesUntilItsPortsWereTried(t *testing.T) {
	d := awaitDesk{desk: newDesk(t)}
	d.must(stackOf("s", program("web", 80)))
	d.finish()
	web := program("web", 80)
	web.Ports[0].Publish = 8080
	d.must(stackOf("s", web))
	justAfter := verdict.NewJudge(d.View(), d.View().Service("s/web").UpdatedAt.AsTime()).Release("s", 2)
	require.Equal(t, api.OutcomeSucceeded, justAfter.Outcome)
	require.Equal(t, api.ChangeProgressing, justAfter.Change.State, justAfter)
	d.finish()
	require.Equal(t, api.ChangeNone, d.awaited(2).Change.State)
}

func TestAScaleUndoesAQueuedOne(t *testing.T) {
	d := newAwaitDesk(t, api.SupersedeQueue)
	d.scaleWeb(5)
	d.scaleWeb(1)
	d.finish()
	require.Equal(t, 1, d.world.Serving("s/web"))
}

func TestAWaitOutlastsAMigrationThatAScaleHasLeftRunning(t *testing.T) {
	for name, c := range map[string]struct {
		then func(awaitDesk)
		want verdict.GoalResult
	}{
		"it runs on":    {func(awaitDesk) {}, verdict.GoalPending},
		"it completes":  {func(d awaitDesk) { d.endMigration("") }, verdict.GoalMet},
		"it fails":      {func(d awaitDesk) { d.endMigration("no such table") }, verdict.GoalFailed},
		"another scale": {func(d awaitDesk) { d.scaleWeb(3) }, verdict.GoalPending},
		"a deployment":  {func(d awaitDesk) { d.deployWeb("web:3") }, verdict.GoalFailed},
	} {
		t.Run(name, func(t *testing.T) {
			d := awaitDesk{desk: newDesk(t)}
			d.deployWeb("web:1")
			d.finish()
			d.world.JobsEnd = false
			migrate := container("migrate")
			migrate.Mode = api.ModeJob
			migrate.Job = &api.JobPolicy{Completions: 1, Parallelism: 1}
			d.deployWeb("web:2", migrate)
			d.scaleWeb(2)
			require.NoError(t, d.world.Advance(5*time.Minute))
			c.then(d)
			require.NoError(t, d.world.Advance(2*time.Minute))
			require.Equal(t, c.want, verdict.Released(verdict.Standing{}, d.awaited(2), d.world.Now).Result)
		})
	}
}

// endMigration ends each attempt of the job migrate, as a failure unless the message is empty.
func (d awaitDesk) endMigration(message string) {
	for range 10 {
		for _, task := range d.View().TasksOf("s/migrate") {
			d.world.EndTask(task.Id, message)
		}
		require.NoError(d, d.world.Advance(time.Minute))
	}
}

func TestAScaleOfAServiceThatAQueuedReleaseRemovesKeepsThatRelease(t *testing.T) {
	d := newAwaitDesk(t, api.SupersedeQueue)
	d.must(stackOf("s", container("cache")))
	_, err := d.scale(d.Context(), &api.ScaleServiceRequest{Service: "s/web", Replicas: 2})
	d.finish()
	require.Equal(t, 1, d.world.Serving("s/cache"))
	require.Equal(t, api.OutcomeSucceeded, d.awaited(3).Outcome)
	require.NoError(t, err)
}
