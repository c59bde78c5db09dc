package clusterapi

import (
	"errors"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/membership/enroll"
	"orch/engine/simulate"
)

// neededEngines lets no engine leave, and calls onCheck whenever one wants to.
type neededEngines struct {
	everyMethod
	onCheck func()
}

// everyMethod lets a struct embed Engines, whose name would otherwise hide its method Engines.
type everyMethod = Engines

func (e neededEngines) PrepareToLeave(string) error {
	e.onCheck()
	return errors.New("no quorum")
}

func TestAdmitDemotesOneEngineAtATime(t *testing.T) {
	w := simulate.New()
	engine := &api.Node{Id: "a", Name: "a", Role: api.RoleEngine}
	_, err := w.Propose(&api.Command{Kind: &api.Command_PutNode{PutNode: engine}})
	require.NoError(t, err)
	s := &Server{Store: worldStore{world: w}, Enroll: &enroll.Server{}}
	s.Engines = neededEngines{onCheck: func() {
		require.False(t, s.Enroll.Departing.TryLock(), "another engine could leave during the check")
	}}
	_, err = s.Admit(t.Context(), connect.NewRequest(&api.AdmitRequest{NodeId: "a", Role: api.RoleAgent}))
	require.ErrorContains(t, err, "no quorum")
	require.True(t, s.Enroll.Departing.TryLock())
}
