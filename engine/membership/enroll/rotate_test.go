package enroll_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/membership/enroll"
	"orch/engine/security/ca"
)

// threeEngines returns a rig with the engines a, b and c, which are up, and the worker w, which is down.
func threeEngines(t *testing.T) *rig {
	r := newRig(t)
	for id, role := range map[string]string{"a": "engine", "b": "engine", "c": "engine", "w": "agent"} {
		n := &api.Node{Id: id, Name: id, Role: role, Status: api.NodeUp}
		r.propose(&api.Command{Kind: &api.Command_PutNode{PutNode: n}})
	}
	r.setNode(&api.SetNode{Id: "w", Status: api.NodeDown})
	return r
}

func (r *rig) setNode(s *api.SetNode) {
	r.propose(&api.Command{Kind: &api.Command_SetNode{SetNode: s}})
}

func (r *rig) removeNode(id string) {
	r.propose(&api.Command{Kind: &api.Command_RemoveNode{RemoveNode: &api.RemoveNode{Id: id}}})
}

// settle has the nodes that are up follow all steps that are possible after some time, and returns the progress.
func (r *rig) settle(after time.Duration, servers ...string) string {
	for range 8 {
		facts := &api.NodeFacts{Issuer: ca.Digest(r.trust().Current.Certificate)}
		for _, root := range enroll.Roots(r.trust()) {
			facts.Roots = append(facts.Roots, ca.Digest(root))
		}
		for _, n := range r.Store.View().Nodes() {
			if n.Status == api.NodeUp {
				r.setNode(&api.SetNode{Id: n.Id, Facts: facts})
			}
		}
		r.check(r.Step(r.Context(), servers, time.Now().Add(after)))
	}
	return enroll.Progress(r.Store.View())
}

func TestAFormerEngineCausesARotation(t *testing.T) {
	for name, leave := range map[string]func(*rig){
		"removed": func(r *rig) { r.removeNode("c") },
		"demoted": func(r *rig) { r.setNode(&api.SetNode{Id: "c", Role: api.RoleAgent}) },
	} {
		t.Run(name, func(t *testing.T) {
			r := threeEngines(t)
			old := r.trust().Current.Certificate
			leave(r)
			require.Contains(t, r.settle(0, "a", "b", "c"), "waiting for a former engine")
			require.Nil(t, r.trust().Next, "c would get the new key")

			r.setNode(&api.SetNode{Id: "b", Status: api.NodeDown})
			require.Equal(t, "distributing the new CA to all nodes; waiting for b", r.settle(0, "a", "b"))
			r.setNode(&api.SetNode{Id: "b", Status: api.NodeUp})
			require.Equal(t, api.TrustStable, r.settle(0, "a", "b"))
			require.NotContains(t, enroll.Roots(r.trust()), old)
			require.Len(t, r.trust().Bridges, 1)
			require.False(t, r.trust().Automatic)

			r.removeNode("w")
			require.Equal(t, api.TrustStable, r.settle(0, "a", "b"))
			require.Len(t, r.trust().Bridges, 1, "a worker has no key")
		})
	}
}

func TestAnEngineLeavesDuringARotation(t *testing.T) {
	for phase := range 2 {
		r := threeEngines(t)
		if phase == 0 {
			r.setNode(&api.SetNode{Id: "b", Status: api.NodeDown})
		}
		r.token(time.Hour)
		r.removeNode("c")
		r.settle(0, "a", "b")
		known := enroll.Roots(r.trust())
		require.Len(t, known, 2)

		r.removeNode("b")
		require.Equal(t, api.TrustStable, r.settle(2*time.Hour, "a"))
		require.NotContains(t, known, r.trust().Current.Certificate)
	}
}

func TestAnAutomaticRotationLocksNobodyOut(t *testing.T) {
	login := func(expiresAt *timestamppb.Timestamp) func(*rig) {
		return func(r *rig) {
			o := &api.Operator{Name: "ann", Role: api.RoleView, KeyDigest: "k", Login: "ann", ExpiresAt: expiresAt}
			r.propose(&api.Command{Kind: &api.Command_PutOperator{PutOperator: o}})
		}
	}
	for life, issue := range map[time.Duration]func(*rig){
		time.Hour:        login(timestamppb.New(time.Now().Add(time.Hour))),
		3 * time.Hour:    func(r *rig) { r.token(3 * time.Hour) },
		enroll.LoginLife: login(nil),
	} {
		r := threeEngines(t)
		issue(r)
		r.removeNode("c")
		require.Contains(t, r.settle(life/2), "keeping the old CA")
		newer := r.token(100 * time.Hour)
		require.Equal(t, api.TrustStable, r.settle(life))
		_, csr := r.request()
		_, err := r.join(newer, "x", csr)
		require.NoError(t, err)
	}
}

func TestAnOperatorEndsTheWait(t *testing.T) {
	r := threeEngines(t)
	r.token(time.Hour)
	r.setNode(&api.SetNode{Id: "b", Status: api.NodeDown})
	r.removeNode("c")
	r.check(r.Rotate(t.Context()))
	require.Contains(t, r.settle(0, "a", "b", "c"), "waiting for a former engine")
	require.Equal(t, api.TrustStable, r.settle(0, "a", "b"))
	require.Len(t, r.trust().Bridges, 1)
	require.Empty(t, r.Store.View().Tokens())
}

func TestNoBridgeIsDroppedWhileAWorkerIsDown(t *testing.T) {
	r := threeEngines(t)
	for range 8 {
		r.check(r.Rotate(t.Context()))
		r.settle(0)
	}
	r.removeNode("c")
	require.Contains(t, r.settle(0), "waiting for w")
}
