package clusterapi

import (
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// pushStore is a Store that can only be read.
type pushStore struct {
	Store
	state *state.State
}

func (s pushStore) View() state.View { return s.state.View() }

func TestAPushIsRefusedBeforeAnyUpload(t *testing.T) {
	for _, c := range []struct {
		set         uint32
		stack, text string
		code        connect.Code
	}{
		{10, "shop", "until all engines are upgraded", connect.CodeFailedPrecondition},
		{state.CommandSet, "blog", "may only change the stacks shop", connect.CodePermissionDenied},
		{state.CommandSet, "shop/x", "invalid stack name", connect.CodeInvalidArgument},
	} {
		st := state.New()
		for i, command := range []*api.Command{
			{Kind: &api.Command_PutCluster{PutCluster: &api.Cluster{Id: "id", Version: c.set}}},
			{Kind: &api.Command_PutOperator{PutOperator: &api.Operator{
				Name: "ci", Role: api.RoleDeploy, KeyDigest: "key", Stacks: []string{"shop"},
			}}},
		} {
			command.Time, command.Version = timestamppb.Now(), c.set
			if err := st.Apply(uint64(i+1), command).Err; err != nil {
				t.Fatal(err)
			}
		}
		s, ctx := &Server{Store: pushStore{state: st}}, ca.With(t.Context(), ca.Identity{Role: ca.Operator, ID: "ci"})
		_, begun := s.BeginPush(ctx, connect.NewRequest(&api.BeginPushRequest{Stack: c.stack}))
		committed := s.CommitImage(ctx, connect.NewRequest(&api.CommitImageRequest{Stack: c.stack}), nil)
		for _, err := range []error{begun, committed} {
			if connect.CodeOf(err) != c.code || !strings.Contains(err.Error(), c.text) {
				t.Errorf("got %v, want %v with %q", err, c.code, c.text)
			}
		}
	}
}
