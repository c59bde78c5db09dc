package draft

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	scaling "orch/engine/control/scale"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
	"orch/engine/state"
)

// policyStack has a worker with a policy, and a web service.
type policyStack struct {
	*Builder
	t      *testing.T
	world  *simulate.World
	policy string
}

func newPolicyStack(t *testing.T, policy string) policyStack {
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	return policyStack{&Builder{View: func() state.View { return w.State.View() }}, t, w, policy}
}

// bundleWith returns a bundle for "PLAYBOOK" or "PLAYBOOK+LIBRARY", which are the texts of its two files.
func bundleWith(texts string) *api.Bundle {
	playbook, library, _ := strings.Cut(texts, "+")
	return &api.Bundle{Hash: texts, Root: "app.star", Files: []*api.BundleFile{
		{Path: "@orch//scaling.star", Content: []byte(library)}, {Path: "app.star", Content: []byte(playbook)},
	}}
}

// stack returns the stack with a program for the web service.
func (s policyStack) stack(program string) *api.StackSpec {
	service := func(name, program string) *api.ServiceSpec {
		return &api.ServiceSpec{
			Name: name, Mode: api.ModeReplicated, Replicas: 1,
			Task: &api.TaskSpec{Runtime: api.RuntimeProcess, Command: []string{program}},
		}
	}
	web, worker := service("web", program), service("worker", "worker")
	web.Update = &api.RolloutPolicy{OnFailure: api.OnFailureRollback, Monitor: simulate.Duration(10 * time.Second)}
	worker.Autoscale = &api.AutoscaleSpec{Min: 1, Max: 3, Policy: s.policy}
	worker.Ports = []*api.PortSpec{{Target: 80, Publish: 80, Protocol: api.ProtocolHTTP, Mode: api.PortIngress}}
	return &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{web, worker}}
}

func (s policyStack) release(program, bundle string) {
	_, err := s.world.ApplySource(simulate.Source{Spec: s.stack(program), Bundle: bundleWith(bundle)}, "run")
	require.NoError(s.t, err)
}

// evaluatesTo is an Evaluator with a fixed result.
type evaluatesTo struct{ stack *api.StackSpec }

func (e evaluatesTo) Evaluate(context.Context, *api.Bundle, string) (*api.StackSpec, []string, error) {
	return e.stack, nil, nil
}

func (s policyStack) plan(program, bundle string) *Draft {
	s.Evaluator = evaluatesTo{s.stack(program)}
	d, err := s.ForPlan(s.t.Context(), &api.PlanRequest{Bundle: bundleWith(bundle)})
	require.NoError(s.t, err)
	return d
}

func (s policyStack) settle() { require.NoError(s.t, s.world.Advance(time.Minute)) }

func TestEditedPolicyIsAChange(t *testing.T) {
	for policy, changes := range map[string]int{"app.star:by_queue": 1, spec.ByRequests: 0} {
		s := newPolicyStack(t, policy)
		s.release("v1", "first")
		require.Empty(t, s.plan("v1", "first").Changes, policy)
		require.Len(t, s.plan("v1", "edited").Changes, changes, policy)
	}
}

func TestEditedLibraryIsAChangeOnlyIfTheSpecDiffers(t *testing.T) {
	s := newPolicyStack(t, "app.star:by_queue")
	s.release("v1", "first+old")
	s.settle()
	require.False(t, s.plan("v1", "first+new").IsNeeded(s.View()))
	require.Len(t, s.plan("v2", "first+new").Changes, 1)
}

func TestRollbackLooksPastAnEditedLibrary(t *testing.T) {
	s := newPolicyStack(t, "app.star:by_queue")
	for _, r := range [][2]string{{"v1", "first+old"}, {"v2", "second+old"}, {"v2", "second+new"}} {
		s.release(r[0], r[1])
		s.settle()
	}
	d, err := s.Rollback(t.Context(), "app", 0)
	require.NoError(t, err)
	require.Equal(t, "first+old", d.Release.BundleHash)
}

func TestRollbackOfAnEditedPolicy(t *testing.T) {
	s := newPolicyStack(t, "app.star:by_queue")
	for _, r := range [][2]string{{"v1", "first"}, {"v2", "second"}, {"v2", "edited"}} {
		s.release(r[0], r[1])
		s.settle()
	}
	d, err := s.Rollback(t.Context(), "app", 0)
	require.NoError(t, err)
	require.EqualValues(t, 2, d.Release.Repeats)
	require.Len(t, d.Changes, 1)
}

func TestPolicyOfAFailedReleaseIsNotRun(t *testing.T) {
	s := newPolicyStack(t, "app.star:by_queue")
	s.release("v1", "good")
	s.settle()
	s.release("v2", "bad")
	require.NoError(t, s.world.Advance(0))
	require.NoError(t, s.world.Signal("app/web", "abort"))
	s.settle()
	v := s.View()
	require.Equal(t, api.OutcomeRolledBack, v.Release("app", 2).Outcome)
	require.Equal(t, "good", scaling.PolicyOf(v, v.Service("app/worker")).Bundle.GetHash())
}
