package draft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// history is a stack with the services db and web, and the releases that operators make of it.
type history struct {
	*simulate.World
	t *testing.T
	b *Builder
}

func newHistory(t *testing.T) *history {
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	w.Break("bad", "exited with code 1", -time.Second, -1)
	return &history{w, t, &Builder{View: func() state.View { return w.State.View() }}}
}

// begin commits a draft, and lets the cluster do what takes no time.
func (h *history) begin(d *Draft, err error) *Draft {
	h.t.Helper()
	require.NoError(h.t, err)
	_, err = h.Propose(d.Command("ann"))
	require.NoError(h.t, err)
	require.NoError(h.t, h.Settle())
	return d
}

// commit commits a draft, and lets its release end.
func (h *history) commit(d *Draft, err error) *Draft {
	h.t.Helper()
	h.begin(d, err)
	require.NoError(h.t, h.Advance(time.Minute))
	return d
}

// playbook returns a playbook's draft. A negative count makes db global.
func (h *history) playbook(cause *api.Phrase, dbs int32, db, web string) (*Draft, error) {
	service := func(name, image string, replicas int32) *api.ServiceSpec {
		s := &api.ServiceSpec{
			Name: name, Mode: api.ModeReplicated, Replicas: replicas,
			Task:   &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image},
			Update: &api.RolloutPolicy{Monitor: durationpb.New(time.Second), OnFailure: api.OnFailureRollback},
		}
		if replicas < 0 {
			s.Mode, s.Replicas = api.ModeGlobal, 0
		}
		return s
	}
	s := &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{service("db", db, dbs), service("web", web, 1)}}
	return h.b.complete(h.t.Context(), &Draft{Release: &api.Release{Stack: "app", Spec: s, CausePhrase: cause}})
}

func (h *history) run(dbs int32, web string) { h.commit(h.playbook(phrase.Run, dbs, "v1", web)) }

func (h *history) scale(dbs int32) { h.commit(h.b.Scale(h.t.Context(), "app/db", dbs, nil)) }

// serving returns the ids of db's tasks that serve.
func (h *history) serving() (ids []string) {
	for _, t := range h.b.View().TasksOf("app/db") {
		if state.Serving(t) {
			ids = append(ids, t.Id)
		}
	}
	return ids
}

func TestRollbackRestoresCounts(t *testing.T) {
	for name, c := range map[string]struct {
		before func(*history)
		to     uint64
		want   int // tasks of db
		warns  bool
	}{
		"not an operator's 0": {func(h *history) { h.run(1, "v1"); h.scale(0); h.run(2, "v2") }, 0, 2, true},
		"nor if it is named":  {func(h *history) { h.run(1, "v1"); h.scale(0); h.scale(2) }, 2, 2, true},
		"nor after another change": {func(h *history) {
			h.run(1, "v1")
			h.scale(0)
			h.commit(h.b.Scale(t.Context(), "app/web", 2, nil))
			h.run(1, "v2")
		}, 0, 1, true},
		"nor after --keep": {func(h *history) {
			h.run(1, "v1")
			h.scale(0)
			h.commit(h.playbook(phrase.RunKeep, 0, "v1", "v2"))
			h.run(1, "v3")
		}, 0, 1, true},
		"nor for a service that is global now": {
			func(h *history) { h.run(1, "v1"); h.scale(0); h.run(-1, "v2") }, 0, 1, true},
		"a playbook's 0": {func(h *history) { h.run(0, "v1"); h.run(1, "v2") }, 0, 0, false},
		"a playbook's 0 after another change": {func(h *history) {
			h.run(0, "v1")
			h.commit(h.b.Scale(t.Context(), "app/web", 2, nil))
			h.run(1, "v2")
		}, 0, 0, false},
		"an operator's 0 that still holds": {func(h *history) {
			h.run(1, "v1")
			h.scale(0)
			h.commit(h.playbook(phrase.RunKeep, 0, "v1", "v2"))
		}, 0, 0, false},
		"an operator's other count": {func(h *history) { h.run(1, "v1"); h.scale(3); h.run(1, "v2") }, 0, 3, false},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistory(t)
			c.before(h)
			d := h.commit(h.b.Rollback(t.Context(), "app", c.to))
			require.Len(t, h.serving(), c.want)
			require.Equal(t, c.warns, len(d.Warnings) > 0, d.Warnings)
		})
	}
}

// A global service has no count that its rollback could keep.
func TestServiceRollbackToAnotherMode(t *testing.T) {
	h := newHistory(t)
	h.run(2, "v1")
	h.run(-1, "v1")
	h.commit(h.b.RollbackService(t.Context(), "app/db"))
	require.Len(t, h.serving(), 2)
}

func TestAutomaticRollbackKeepsServicesRunning(t *testing.T) {
	scaledDown := func(t *testing.T) *history {
		h := newHistory(t)
		h.run(1, "v1")
		h.scale(0)
		return h
	}
	rolledBack := func(h *history, dbs int) {
		h.t.Helper()
		v := h.b.View()
		require.Equal(h.t, api.OutcomeRolledBack, v.Release("app", v.Stack("app").Release).Outcome)
		require.Len(h.t, h.serving(), dbs)
		require.EqualValues(h.t, dbs, v.Service("app/db").Spec.Replicas)
		require.Equal(h.t, "v1", v.Service("app/db").Spec.Task.Image)
	}
	for name, images := range map[string][2]string{
		"its own update fails": {"bad", "v1"}, "another fails": {"v1", "bad"}, "it is updated, too": {"v2", "bad"},
	} {
		t.Run("scaled up just before, and "+name, func(t *testing.T) {
			h := scaledDown(t)
			h.begin(h.b.Scale(t.Context(), "app/db", 1, nil))
			h.commit(h.playbook(phrase.Run, 1, images[0], images[1]))
			rolledBack(h, 1)
		})
	}
	t.Run("it never served", func(t *testing.T) {
		h := scaledDown(t)
		h.commit(h.playbook(phrase.Run, 1, "bad", "v1"))
		rolledBack(h, 0)
	})
}

// A playbook that changes nothing is deployed again only while that would retry something.
func TestUnchangedPlaybookRetries(t *testing.T) {
	h := newHistory(t)
	isRetry := func() bool {
		d, err := h.playbook(phrase.Run, 1, "v1", "web")
		require.NoError(t, err)
		d.bundle = &api.Bundle{}
		return d.IsRetry(h.b.View())
	}
	h.run(1, "web")
	require.False(t, isRetry())

	h.Break("v1", "exited with code 1", -time.Second, -1)
	require.True(t, h.EndTask(h.serving()[0], "exited with code 1"))
	require.NoError(t, h.Advance(5*time.Minute))
	h.Mend("v1")
	require.True(t, isRetry())
	h.begin(h.playbook(phrase.Run, 1, "v1", "web"))
	require.Len(t, h.serving(), 1, "without the rest of its back-off")
	require.False(t, isRetry())
}

func TestPlanNamesTheJobsThatRunAgain(t *testing.T) {
	for image, want := range map[string]int{"v1": 0, "bad": 1} {
		h := newHistory(t)
		h.JobsEnd = true
		playbook := func() (*Draft, error) {
			s := &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{{
				Name: "migrate", Mode: api.ModeJob, Job: &api.JobPolicy{},
				Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image},
			}}}
			r := &api.Release{Stack: "app", Spec: s, CausePhrase: phrase.Run}
			return h.b.complete(t.Context(), &Draft{Release: r})
		}
		h.commit(playbook())
		d, err := playbook()
		require.NoError(t, err)
		d.bundle = &api.Bundle{}
		plan, err := h.b.Plan(t.Context(), d)
		require.NoError(t, err)
		require.Len(t, plan.Warnings, want, image)
	}
}

// The parameters of a release that was rolled back aren't in effect, so no later one reverts them.
func TestRolledBackParametersAreNotReverted(t *testing.T) {
	h := newHistory(t)
	h.commit(h.playbook(phrase.Run, 1, "v1", "v1"))
	bad, err := h.playbook(phrase.Run, 1, "v1", "bad")
	require.NoError(t, err)
	bad.Release.ParamsJson = `{"v":"2"}`
	h.commit(bad, nil)
	next, err := h.playbook(phrase.Run, 1, "v1", "v3")
	require.NoError(t, err)
	require.NotEmpty(t, next.Changes)
	require.Empty(t, next.Reverts(h.State.View(), h.Now))
}

func TestRollbackDuringARotation(t *testing.T) {
	h := newHistory(t)
	h.commit(h.playbook(phrase.Run, 1, "v1", "v1"))
	h.commit(h.playbook(phrase.Run, 1, "v1", "v2"))
	h.begin(h.playbook(phrase.RotateSecret("pw"), 1, "v1", "v3"))
	d, err := h.b.Rollback(t.Context(), h.State.View().Stacks()[0].Name, 0)
	require.NoError(t, err)
	require.Len(t, d.Warnings, 1)
	require.Regexp(t, `orch rollout abort \w+/web`, d.Warnings[0])
}

// An operator may name a release that has never worked, but no rollback chooses one by itself.
func TestServiceRollbackSkipsATargetThatHasNeverWorked(t *testing.T) {
	h := newHistory(t)
	h.run(1, "v1")
	h.run(1, "bad")
	h.run(1, "v3")
	d, err := h.b.Rollback(t.Context(), "app", 2)
	require.NoError(t, err)
	h.commit(d, d.SetPace(h.b.View(), ""))
	d, err = h.b.RollbackService(t.Context(), "app/web")
	require.NoError(t, err)
	require.EqualValues(t, 3, d.Release.Origins["web"])
}
