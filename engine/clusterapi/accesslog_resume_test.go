package clusterapi

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// flappingNode sends one line in its first connection and none in its second. Its third one fails with io.EOF.
type flappingNode struct {
	lineAt   time.Time
	requests []*api.LogRequest
}

func (*flappingNode) AwaitConnected(context.Context, string) bool { return true }

func (n *flappingNode) Logs(
	_ context.Context, _ map[string][]string, r *api.LogRequest, emit func(*api.LogBatch) error,
) error {
	n.requests = append(n.requests, r)
	switch len(n.requests) {
	case 1:
		return emit(&api.LogBatch{Access: true, Lines: []*api.LogLine{{Time: timestamppb.New(n.lineAt)}}})
	case 2:
		return emit(&api.LogBatch{Access: true})
	}
	return io.EOF
}

func TestAccessLogKeepsItsPlaceAfterAConnectionWithoutLines(t *testing.T) {
	node := &flappingNode{lineAt: time.Unix(1000, 0).UTC()}
	s := &Server{LogSource: node}
	err := s.readAccessLog(t.Context(), "a", &api.LogRequest{Follow: true}, func(*api.LogBatch) error { return nil })
	require.ErrorIs(t, err, io.EOF)
	require.Equal(t, node.lineAt.Add(accessLogPrecision), node.requests[2].Since.AsTime())
}
