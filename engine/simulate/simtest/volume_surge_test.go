package simtest_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/playbooks/eval"
)

// byPolicy runs the strategy of @orch// that a policy names, or else the faster simtest.Rolling.
type byPolicy struct{}

var orchStrategies = &eval.Strategies{}

func (byPolicy) Next(q rollout.Question) (*api.Op, error) {
	if q.Rollout.Policy.GetStrategy() == "" {
		return simtest.Rolling{}.Next(q)
	}
	return orchStrategies.Next(q)
}

// surgeTrial is a trial with a service "web" that has data, and whose strategy waits for a promotion.
type surgeTrial struct {
	*trial
	playbook *api.StackSpec
	web      *api.ServiceSpec
}

func newSurgeTrial(t *testing.T, w *simulate.World, strategy, source string, replicas int32) *surgeTrial {
	r := &surgeTrial{trial: newTrial(t, w), web: &api.ServiceSpec{
		Name: "web", Mode: api.ModeReplicated, Replicas: replicas, Task: &api.TaskSpec{Runtime: api.RuntimeDocker},
		Update: &api.RolloutPolicy{
			Strategy: "@orch//rollout.star:" + strategy, ParamsJson: `{"bake": "1s", "promote": true}`,
			Order: api.OrderStartFirst, MaxSurge: "100%",
		},
	}}
	r.playbook = &api.StackSpec{Name: stack, Services: []*api.ServiceSpec{r.web}}
	mount(t, r.playbook, r.web, source)
	return r
}

func (r *surgeTrial) deploy(image string) {
	r.web.Task.Image = image
	_, err := r.Apply(proto.CloneOf(r.playbook), "run")
	r.check(err)
	r.run(time.Minute, 0)
	r.Write()
}

func (r *surgeTrial) rollout() *api.Rollout {
	v := r.State.View()
	return v.Rollout(v.Service("app/web").RolloutId)
}

// layout returns the copies with their slots, and where the tasks run.
func (r *surgeTrial) layout() (all []string) {
	for _, row := range r.State.View().Volumes() {
		all = append(all, fmt.Sprint(row.Id, " on ", row.NodeId, row.Slots))
	}
	for id, uses := range r.Mounted() {
		slot, _, _ := strings.Cut(id, "#")
		all = append(all, slot+" has "+uses[0].Copy.Name+" on "+uses[0].Copy.Host)
	}
	return slices.Sorted(slices.Values(all))
}

// keepServing fails the trial as soon as a copy is added, or fewer tasks serve than the service has replicas.
func (r *surgeTrial) keepServing() { r.keepAtLeast(int(r.web.Replicas)) }

func (r *surgeTrial) keepAtLeast(tasks int) {
	copies := len(r.State.View().Volumes())
	r.Committed = func(v state.View, deltas []state.Delta) error {
		serving := slices.DeleteFunc(v.TasksOf("app/web"), func(t *api.Task) bool { return !state.Serving(t) })
		if len(serving) < tasks || len(v.Volumes()) != copies {
			return fmt.Errorf("%d tasks serve, and there are %d copies", len(serving), len(v.Volumes()))
		}
		return cmp.Or(Bounds(v, deltas), r.committed(v, deltas))
	}
}

// finish lets the rollout end, and checks how.
func (r *surgeTrial) finish(t *testing.T, outcome, image string) {
	r.run(10*time.Minute, 0)
	if r.rollout().Outcome != outcome {
		r.check(fmt.Errorf("the rollout is %q, not %s", r.rollout().Outcome, outcome))
	}
	for id := range r.Mounted() {
		require.Equal(t, image, simulate.Image(r.State.View(), r.State.View().Task(id)), id)
	}
}

// However a surge ends, each slot has the copy that it had before, and there is no other.
func TestASurgeUsesTheDataOfItsSlots(t *testing.T) {
	for _, source := range []string{"up:shared", "up:ro", "up-SLOT:shared", "/srv/up:shared"} {
		for _, strategy := range []string{"canary", "blue_green"} {
			t.Run(source+" "+strategy, func(t *testing.T) {
				r := newSurgeTrial(t, simulate.New(), strategy, source, 3)
				r.deploy("v1")
				r.web.Replicas = 2 // the next free number has a copy that nothing uses, on the least busy node
				r.deploy("v1")
				before := r.layout()
				r.keepServing()
				for _, end := range [][3]string{
					{"abort", api.OutcomeRolledBack, "v1"}, {"promote", api.OutcomeSucceeded, "v2"},
				} {
					r.deploy("v2")
					require.Empty(t, r.rollout().Outcome, phrase.Reason(r.rollout()))
					require.Greater(t, len(r.Mounted()), 2)
					for _, line := range r.layout() {
						if strings.Contains(line, " has ") {
							require.Contains(t, before, strings.ReplaceAll(line, "+", ""))
						}
					}
					r.check(r.Signal("app/web", end[0]))
					r.finish(t, end[1], end[2])
					require.Equal(t, before, r.layout())
				}
			})
		}
	}
}

// The only replica keeps serving, after whichever entry of an adoption the rollout is aborted.
func TestAnAdoptionCanBeAbortedAtAnyTime(t *testing.T) {
	for entries := 1; ; entries++ {
		r := newSurgeTrial(t, simulate.New(), "canary", "up:shared", 1)
		r.deploy("v1")
		before := r.layout()
		r.keepServing()
		r.deploy("v2")
		r.check(r.Signal("app/web", "promote"))
		if r.run(time.Minute, entries); r.rollout().Outcome != "" {
			require.Greater(t, entries, 5)
			return
		}
		r.check(r.Signal("app/web", "abort"))
		r.finish(t, api.OutcomeRolledBack, "v1")
		require.Equal(t, before, r.layout())
	}
}

func TestAFailedAdoptionIsRolledBack(t *testing.T) {
	for name, fault := range map[string]func(*surgeTrial){
		"the slot's task fails": func(r *surgeTrial) { r.Break("v2", "it broke", -1, -1) },
		"the node is drained": func(r *surgeTrial) {
			r.check(r.NodeSet("a", &api.SetNode{Availability: api.NodeDrain}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newSurgeTrial(t, simulate.New(), "canary", "up:shared", 1)
			r.deploy("v1")
			r.keepServing()
			r.deploy("v2")
			fault(r)
			r.check(r.Signal("app/web", "promote"))
			r.finish(t, api.OutcomeRolledBack, "v1")
		})
	}
}

// A slot and its adopted twin hand over to each other however many other slots are down, as the promotion may be what
// repairs those.
func TestAnAdoptionDoesNotWaitForBrokenSlots(t *testing.T) {
	for name, broken := range map[string][]string{
		"its own slot serves": {"app/web.2", "app/web.3"},
		"no slot serves":      {"app/web.1", "app/web.2", "app/web.3"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newSurgeTrial(t, simulate.New(), "canary", "up:shared", 3)
			r.deploy("v1")
			r.Break("v1", "it broke", -1, -1)
			for _, slot := range broken {
				require.True(t, r.EndTask(slot+"#1", "it broke"))
			}
			r.deploy("v2")
			r.keepAtLeast(1)
			r.Hold("app/web.2", api.TaskState_TASK_STATE_RUNNING)
			r.check(r.Signal("app/web", "promote"))
			r.run(time.Minute, 0)
			require.Equal(t, 1, r.Running()["app/web.1"])
			require.Zero(t, r.Running()["app/web.1+"], "the twin keeps room that web.2 may need")
			r.World.EndHold("app/web.2")
			r.finish(t, api.OutcomeSucceeded, "v2")
		})
	}
}

// A min_available that the playbook sets holds during an adoption too. An ordinary release is the way out, both while
// the adoption waits and after it has failed.
func TestAnAdoptionKeepsMinAvailable(t *testing.T) {
	for _, wait := range []time.Duration{time.Minute, time.Hour} {
		r := newSurgeTrial(t, simulate.New(), "canary", "up:shared", 3)
		r.web.Update.MinAvailable = "2"
		r.deploy("v1")
		r.Break("v1", "it broke", -1, -1)
		r.EndTask("app/web.2#1", "it broke")
		r.EndTask("app/web.3#1", "it broke")
		r.deploy("v2")
		r.keepAtLeast(1)
		r.check(r.Signal("app/web", "promote"))
		r.run(wait, 0)
		require.Contains(t, r.Mounted(), "app/web.1#1")
		if wait == time.Hour {
			require.Contains(t, phrase.Reason(r.rollout()), "(min_available is 2)")
		}

		r.web.Update.Strategy, r.web.Update.ParamsJson = "", ""
		r.deploy("v3")
		r.finish(t, api.OutcomeSucceeded, "v3")
	}
}

// A twin that is about to stop lets no other task stop.
func TestTwinsHandOverWithinMinAvailable(t *testing.T) {
	r := newSurgeTrial(t, simulate.New(), "canary", "up:shared", 3)
	r.web.Update.MinAvailable, r.web.Update.ParamsJson = "3", `{"bake": "1s", "promote": true, "count": 2}`
	r.deploy("v1")
	r.Break("v1", "it broke", -1, -1)
	r.EndTask("app/web.3#1", "it broke")
	r.deploy("v2")
	require.Len(t, r.Mounted(), 4)
	r.keepAtLeast(2)
	r.check(r.Signal("app/web", "promote"))
	r.run(time.Minute, 0)
	require.Contains(t, r.Mounted(), "app/web.2#1")
}

// A slot gets the copy that its canary has created.
func TestASurgeBringsANewVolume(t *testing.T) {
	r := newSurgeTrial(t, simulate.New(), "canary", "up:shared", 1)
	mounts := r.web.Task.Mounts
	r.web.Task.Mounts = nil
	r.deploy("v1")
	r.web.Task.Mounts = mounts
	r.deploy("v2")
	r.check(r.Signal("app/web", "promote"))
	r.finish(t, api.OutcomeSucceeded, "v2")
	require.Equal(t, []string{"app/up on b[app/web.1]", "app/web.1 has orch_app_up on b"}, r.layout())
}

func TestAGlobalSurgeUsesTheCopyOfItsNode(t *testing.T) {
	r := newSurgeTrial(t, simulate.New(), "canary", "up:shared", 0)
	r.web.Mode = api.ModeGlobal
	r.deploy("v1")
	r.keepServing()
	r.deploy("v2")
	r.check(r.Signal("app/web", "promote"))
	r.finish(t, api.OutcomeSucceeded, "v2")
}

// A release that needs the volume to itself waits for the canary of the one before it.
func TestAnExclusiveWriterWaitsForASurge(t *testing.T) {
	r := newSurgeTrial(t, simulate.New(), "canary", "up:shared", 1)
	r.deploy("v1")
	r.deploy("v2")
	require.Len(t, r.Mounted(), 2)
	r.Hold("app/web.1+", api.TaskState_TASK_STATE_STOPPED)
	r.web.Update = &api.RolloutPolicy{Order: api.OrderStopFirst}
	r.web.Task.Mounts[0].Shared = false
	r.deploy("v3")
	require.Zero(t, r.Running()["app/web.1"])
	r.World.EndHold("app/web.1+")
	r.finish(t, api.OutcomeSucceeded, "v3")
}

func TestARefusedSurgeNamesTheWaysOut(t *testing.T) {
	for source, advice := range map[string]string{"db-SLOT": "shared = True", "up:shared": "`orch upgrade`"} {
		r := newSurgeTrial(t, simulate.NewOlder(11), "canary", source, 1)
		r.deploy("v1")
		r.deploy("v2")
		r.finish(t, api.OutcomeRolledBack, "v1")
		require.Contains(t, phrase.Reason(r.rollout()), advice)
	}
}

// An older agent can't name the container of a twin.
func TestNoTwinsWithOlderAgents(t *testing.T) {
	r := newSurgeTrial(t, simulate.New(), "canary", "up:shared", 4)
	r.check(r.NodeUp(&api.Node{Id: "old", Facts: &api.NodeFacts{
		CommandSet: 11, Runtimes: []*api.RuntimeFacts{{Name: api.RuntimeDocker}},
	}}))
	r.deploy("v1")
	r.deploy("v2")
	require.Contains(t, phrase.Reason(r.rollout()), "`orch upgrade`")
	r.finish(t, api.OutcomeRolledBack, "v1")

	r.web.Task.Mounts = nil // 0.1.0 accepts a canary that drops the volume
	r.deploy("v3")
	require.Equal(t, 1, r.Running()["app/web.5"])
}
