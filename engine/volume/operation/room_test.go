package operation_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// takesPort lets only one task at a time run on n1, and none elsewhere.
func takesPort(s *api.ServiceSpec) {
	s.Task.HostPorts = []*api.HostPort{{Port: 80, Target: 80, Protocol: api.ProtocolTCP}}
	s.Placement.Constraints = []string{"node.labels.disk == ssd"}
}

// newFullShop returns a shop whose worker has the room that a task of the stack "blog" is waiting for.
func newFullShop(t *testing.T) *cluster {
	t.Helper()
	c := newShop(t, 1)
	for _, svc := range c.stack.Services {
		if svc.Name == "worker" {
			takesPort(svc)
		}
	}
	c.release()
	c.must(c.Advance(time.Minute))
	blog := &api.StackSpec{Name: "blog", Services: []*api.ServiceSpec{with(service("web"), takesPort)}}
	_, err := c.Apply(blog, "run")
	c.must(err)
	c.lead()
	return c
}

func (c *cluster) newestTask(slot string) *api.Task { return state.Latest(c.view().TasksIn(slot)) }

func TestPausedTasksKeepTheirRoom(t *testing.T) {
	c := newFullShop(t)
	c.replayShop()
	c.until(api.VolumeStart)
	require.Contains(t, phrase.Reason(c.newestTask("blog/web.1").Wait), "keeps its room for shop/worker.1")
	c.until("")
	c.expectOutcome(api.OutcomeSucceeded, "")
	require.True(t, state.Serving(c.newestTask("shop/worker.1")))

	c.must(c.undelete("shop"))
	for range 5 {
		c.lead()
		c.obey()
	}
	require.True(t, state.Serving(c.newestTask("shop/worker.1")))
	require.Empty(t, c.newestTask("blog/web.1").NodeId)
}

func TestAStoppedStackKeepsNoRoom(t *testing.T) {
	c := newFullShop(t)
	c.replayShop()
	c.until(api.VolumeStart)
	stop := &api.SetStack{Name: "shop", Action: api.StackStop}
	_, err := c.Propose(&api.Command{Kind: &api.Command_SetStack{SetStack: stop}})
	c.must(err)
	c.lead()
	c.obey()
	c.lead()
	require.Equal(t, "n1", c.newestTask("blog/web.1").NodeId)
}

func TestAStacksRestoreThatLacksRoomDoesNotAdviseAnotherNode(t *testing.T) {
	for availability, advice := range map[string]string{
		api.NodeActive: "free; make room there, or move the volume to another node with `orch volume move shop/data-1`",
		api.NodeDrain:  "free; make room there, and run the same restore again",
	} {
		c := newShop(t, 1)
		c.setNode(&api.SetNode{Id: "n2", Availability: availability})
		c.start(c.askShopReplay())
		c.finishRuns(&api.BackupWork{Error: "the disk has less than 64 MiB free: " + volumeop.MakeRoomAdvice})
		c.lead()
		reason := phrase.Reason(c.row("data-1").Operation)
		require.Contains(t, reason, advice)
		require.NotContains(t, reason, "--node")
	}
}
