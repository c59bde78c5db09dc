package clusterapi_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"orch/engine/api"
	"orch/engine/clusterapi"
)

func (d *desk) report(facts *api.NodeFacts) {
	for _, id := range []string{"a", "b"} {
		set := &api.SetNode{Id: id, Facts: facts}
		if _, err := d.Propose(d.Context(), &api.Command{Kind: &api.Command_SetNode{SetNode: set}}); err != nil {
			d.Error(err)
		}
	}
}

// slowReport is a watcher of a cluster whose nodes report Docker when the timer fires.
type slowReport struct {
	*desk
	due chan struct{}
}

func (s slowReport) Wake() <-chan struct{} {
	select {
	case <-s.due:
		s.report(&api.NodeFacts{Runtimes: []*api.RuntimeFacts{{Name: api.RuntimeDocker}}})
	default:
	}
	return s.due
}

// On a busy machine, Docker needs seconds to answer the agent that `orch run` has just started.
func TestTheFirstReleaseResolvesTagsOnABusyMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		d.report(&api.NodeFacts{})
		due := make(chan struct{})
		time.AfterFunc(8*time.Second, func() { close(due) })
		d.Watch = func() clusterapi.Watcher { return slowReport{d, due} }
		d.tags["app:1"] = &api.ImageDigest{Digest: "sha256:1"}
		d.declare("missing", "app:1")
		d.apply(&api.ApplyRequest{})
		d.runs("app", "app:1@sha256:1")
	})
}

// reconnecting stands for nodes that are up, and connect to the leader while somebody waits for them.
type reconnecting struct {
	*desk
	isConnected atomic.Bool
}

func (r *reconnecting) AwaitConnected(context.Context, string) bool {
	r.isConnected.Store(true)
	return true
}

func (r *reconnecting) Ask(ctx context.Context, node string, query *api.Ask) (*api.Answer, error) {
	if !r.isConnected.Load() {
		return nil, errors.New("node " + node + " is not connected")
	}
	return r.desk.Ask(ctx, node, query)
}

func TestTagsAreResolvedJustAfterAnElection(t *testing.T) {
	d := newDesk(t)
	d.Nodes = &reconnecting{desk: d}
	d.tags["app:1"] = &api.ImageDigest{Digest: "sha256:1"}
	d.declare("missing", "app:1")
	d.apply(&api.ApplyRequest{})
	d.runs("app", "app:1@sha256:1")
}
