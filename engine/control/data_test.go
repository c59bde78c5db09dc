package control_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/control/loop/looptest"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/place"
	"orch/internal/testneed"
)

// mounting returns a service with volumes, or folders if their names start with a slash.
func mounting(name string, replicas int32, data ...string) *api.ServiceSpec {
	svc := &api.ServiceSpec{
		Name: name, Mode: api.ModeReplicated, Replicas: replicas, Task: &api.TaskSpec{Runtime: "docker", Image: "v1"},
		Update: &api.RolloutPolicy{Order: api.OrderStopFirst},
	}
	for i, source := range data {
		m := &api.Mount{Type: api.MountVolume, Source: source, Target: fmt.Sprint("/", i)}
		if strings.HasPrefix(source, "/") {
			m.Type = api.MountBind
		}
		svc.Task.Mounts = append(svc.Task.Mounts, m)
	}
	return svc
}

func stackWith(services ...*api.ServiceSpec) *api.StackSpec {
	stack := &api.StackSpec{Name: "app", Services: services}
	for _, svc := range services {
		for _, m := range svc.Task.Mounts {
			if m.Type == api.MountVolume && spec.DeclaredVolume(stack, m.Source) == nil {
				stack.Volumes = append(stack.Volumes, &api.VolumeSpec{Name: m.Source})
			}
		}
	}
	return stack
}

func nodes(t require.TestingT, w *simulate.World, n int) {
	for i := range n {
		require.NoError(t, w.NodeUp(&api.Node{Id: fmt.Sprint("n", i)}))
	}
}

// Whatever happens to nodes, and however their services are scaled and updated, the tasks of a group start on one node,
// each on rows that list its slot; and the loop misses none of it.
func TestGroupsStayTogether(t *testing.T) {
	names := []string{"a", "b", "c-" + api.TaskPlaceholder("slot"), "/srv", "/srv/x", "/opt"}
	var current *simulate.World
	var stack *api.StackSpec
	nothingIsMissed(t, func(t *rapid.T, w *simulate.World) error {
		if current != w {
			var services []*api.ServiceSpec
			for i := range 3 {
				data := rapid.SliceOfNDistinct(rapid.SampledFrom(names), 1, 2, rapid.ID).Draw(t, "data")
				services = append(services, mounting(fmt.Sprint("s", i), 2, data...))
			}
			current, stack = w, stackWith(services...)
			for _, vol := range stack.Volumes {
				vol.Copies = rapid.SampledFrom([]string{"", "", api.CopiesOne, api.CopiesPerNode}).Draw(t, "copies")
			}
			nodes(t, w, 3)
		}
		together(t, w.State.View(), stack)
		node := rapid.SampledFrom([]string{"n0", "n1", "n2"}).Draw(t, "node")
		switch rapid.IntRange(0, 7).Draw(t, "event") {
		case 0:
			return w.NodeDown(node)
		case 1:
			return w.NodeUp(&api.Node{Id: node})
		case 2:
			to := rapid.SampledFrom([]string{api.NodeDrain, api.NodeActive}).Draw(t, "availability")
			return w.NodeSet(node, &api.SetNode{Availability: to})
		case 3:
			w.HostFault(node, rapid.SampledFrom([]string{"", "the disk is full"}).Draw(t, "fault"))
			return nil
		case 4:
			if w.State.View().Stack("app") != nil {
				return w.SetStack("app", api.StackRemove)
			}
		}
		next := proto.CloneOf(stack)
		for _, svc := range next.Services {
			svc.Replicas = rapid.Int32Range(0, 2).Draw(t, "replicas")
			svc.Task.Image = rapid.SampledFrom([]string{"v1", "v2"}).Draw(t, "image")
		}
		_, err := w.Apply(next, "run")
		return err
	})
}

// Slots that a release adds while it updates their services start at the old version, whose release doesn't group them.
func TestAddedSlotsJoinTheirGroup(t *testing.T) {
	w, own := simtest.New(), "own-"+api.TaskPlaceholder("slot")
	nodes(t, w, 3)
	for i, image := range []string{"v1", "v2"} {
		n := int32(i + 1)
		stack := stackWith(mounting("db", 1, "data"), mounting("both", n, "data", own), mounting("other", n, own))
		for _, svc := range stack.Services {
			svc.Task.Image = image
		}
		_, err := w.Apply(stack, "run")
		require.NoError(t, err)
		require.NoError(t, w.Advance(5*time.Minute))
	}
	v := w.State.View()
	require.Len(t, v.Copies("app/own-2"), 1, w.Show())
	require.Equal(t, []string{"app/both.2", "app/other.2"}, v.Copies("app/own-2")[0].Slots, w.Show())
}

// Two slots whose own data is on different nodes don't each create the volume that they share, not even in one pass.
func TestSlotsApartCreateOneSharedVolume(t *testing.T) {
	w, own := simtest.New(), "own-"+api.TaskPlaceholder("slot")
	nodes(t, w, 2)
	for _, n := range []int32{0, 2} {
		stack := stackWith(mounting("db", 0, "data"), mounting("both", n, "data", own), mounting("other", 2, own))
		_, err := w.Apply(stack, "run")
		require.NoError(t, err)
		require.NoError(t, w.Advance(time.Minute))
	}
	require.Len(t, w.State.View().Copies("app/data"), 1, w.Show())
	require.Contains(t, w.Show(), "orch volume move")
}

// A volume was empty when its node last looked, and the node has gone silent since. Its heir must not pass it over.
func TestAnEmptyVolumeOnASilentNodeMayHaveData(t *testing.T) {
	w := simtest.New()
	nodes(t, w, 2)
	_, err := w.Apply(stackWith(mounting("db", 1, "data"), mounting("old", 1, "more")), "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Minute))
	require.NoError(t, w.NodeDown(w.State.View().Copies("app/more")[0].NodeId))
	row := proto.CloneOf(w.State.View().Copies("app/more")[0])
	row.Empty = true
	change := &api.ChangeVolumes{Put: []*api.Volume{row}}
	_, err = w.Propose(&api.Command{Kind: &api.Command_ChangeVolumes{ChangeVolumes: change}})
	require.NoError(t, err)

	_, err = w.Apply(stackWith(mounting("db", 1, "data", "more")), "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Minute))
	require.Len(t, w.State.View().Copies("app/more"), 1, w.Show())
}

// together checks the tasks that run.
func together(t *rapid.T, v state.View, stack *api.StackSpec) {
	groups, at := place.GroupsOf(stack), map[string]string{}
	for _, task := range v.Tasks() {
		if !state.Wanted(task) || !state.Ready(task) {
			continue
		}
		for _, d := range v.TaskData(task) {
			id := api.VolumeID("app", d.Name)
			require.Contains(t, v.CopyOn(id, task.NodeId).GetSlots(), task.SlotId, id)
			if groups.TiesToOneNode(d.Name) && !api.PerTask(d.Name) {
				if at[id] == "" {
					at[id] = task.NodeId
				}
				require.Equal(t, at[id], task.NodeId, id)
			}
		}
	}
}

// No entry of a large pass places a task before its row is stored.
func TestRowsComeWithTheirTasks(t *testing.T) {
	testneed.Time(t)
	w := simtest.New()
	nodes(t, w, 3)
	_, err := w.Apply(stackWith(mounting("db", 1500, "own-"+api.TaskPlaceholder("slot"), "each")), "run")
	require.NoError(t, err)
	entries, placed := 0, 0
	for placed < 1500 {
		pass := w.Plan()
		require.NotEmpty(t, pass.Changes)
		for _, changes := range pass.Changes {
			_, err := w.Propose(&api.Command{Kind: &api.Command_Changes{Changes: changes}})
			require.NoError(t, err)
			if changes.Volumes != nil {
				entries++
			}
			v := w.State.View()
			placed = 0
			for _, task := range v.Tasks() {
				if task.NodeId == "" {
					continue
				}
				placed++
				for _, d := range v.TaskData(task) {
					require.NotNil(t, v.CopyOn(api.VolumeID("app", d.Name), task.NodeId), task.Id)
				}
			}
		}
	}
	require.Greater(t, entries, 1)
}

// contested refuses the first entry that has rows, without any change that would wake the loop.
type contested struct {
	*looptest.Store
	refused atomic.Bool
}

func (s *contested) Propose(ctx context.Context, c *api.Command) (state.Result, error) {
	if c.GetChanges().GetVolumes() != nil && !s.refused.Swap(true) {
		return state.Result{}, &state.Refusal{Kind: state.Stale}
	}
	return s.Store.Propose(ctx, c)
}

type followed struct{}

func (followed) Followed() state.NodeProgress { return state.Everywhere }
func (followed) News() <-chan struct{}        { return nil }

func TestARefusedPassIsPlannedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := simtest.New()
		w.Now = time.Now()
		nodes(t, w, 1)
		_, err := w.Apply(stackWith(mounting("db", 1, "data")), "run")
		require.NoError(t, err)
		store := &contested{Store: looptest.New(w.State)}
		l := &control.Loop{Store: store, Follower: followed{}, Logger: slog.New(slog.DiscardHandler)}
		go store.Lead(t.Context(), l.Run)
		time.Sleep(time.Second)
		require.True(t, store.refused.Load())
		require.Equal(t, "n0", store.View().Task("app/db.1#1").GetNodeId())
		require.NotNil(t, store.View().CopyOn("app/data", "n0"))
	})
}

// A restart reads the rows of its own slot, however many copies its volume has.
func TestReadsOfARestartWithAVolume(t *testing.T) {
	measure := func(n int) int64 {
		w := simtest.New()
		w.Quick = true
		nodes(t, w, n)
		_, err := w.Apply(stackWith(mounting("db", int32(n), "data")), "run")
		require.NoError(t, err)
		require.NoError(t, w.Advance(time.Minute))
		task := w.State.View().Task("app/db.1#1")
		failed := &api.TaskStatus{TaskId: task.Id, State: api.TaskState_TASK_STATE_FAILED}
		read := reads(t, w, &api.Command{Kind: &api.Command_Reports{Reports: &api.Reports{
			Reports: []*api.ReportStatus{{NodeId: task.NodeId, Statuses: []*api.TaskStatus{failed}}},
		}}})
		require.Equal(t, task.NodeId, w.State.View().Task("app/db.1#2").GetNodeId())
		return read
	}
	require.Equal(t, measure(5), measure(100))
}
