package dispatch_test

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// keeper connects an agent of a command set.
func (r *rig) keeper(id string, set uint32) *agent {
	r.Helper()
	return r.greet(&api.Hello{NodeId: id, Name: id, Facts: &api.NodeFacts{CommandSet: set}})
}

func (r *rig) record(rows ...*api.Volume) {
	r.Helper()
	r.do(&api.Command{Kind: &api.Command_ChangeVolumes{ChangeVolumes: &api.ChangeVolumes{Put: rows, Recorded: true}}})
}

// change stores a row again, after a change.
func (r *rig) change(id string, change func(*api.Volume)) {
	r.Helper()
	row := proto.CloneOf(r.store.View().Copies(id)[0])
	change(row)
	r.record(row)
}

func newCluster(t *testing.T) *rig {
	r := newRig(t)
	r.do(&api.Command{Kind: &api.Command_PutCluster{PutCluster: &api.Cluster{Id: "c"}}})
	return r
}

func row(id, node string) *api.Volume {
	return &api.Volume{Id: id, Number: 1, Kind: api.VolumeManaged, Runtime: api.RuntimeProcess, NodeId: node}
}

// orders returns the next message, which must be orders.
func (a *agent) orders() *api.VolumeOrders {
	a.Helper()
	m := a.next()
	if m.GetVolumes() == nil {
		a.Fatalf("something else came: %v", m)
	}
	return m.GetVolumes()
}

func (a *agent) hold(index uint64, id string) {
	a.send(&api.AgentMessage{Kind: &api.AgentMessage_Volumes{Volumes: &api.VolumeReport{
		Index: index, Runtimes: []string{api.RuntimeProcess},
		Held: []*api.HostVolume{{Id: id, Kind: api.VolumeManaged, Runtime: api.RuntimeProcess, Mark: "1"}},
	}}})
}

func TestOrdersBeginWhenVolumesAreRecorded(t *testing.T) {
	r := newCluster(t)
	r.deploy(1)
	a, old := r.keeper("n1", state.RecordsVolumes), r.keeper("n2", state.RecordsVolumes-1)
	a.assignments()
	old.assignments()
	r.record(row("web/other", "n2"))
	if m := a.orders(); len(m.Volumes) != 0 {
		t.Errorf("got %v", m)
	}
	r.assign(1, "n2")
	old.assignments() // and no orders before them
	a.leave()
	a = r.keeper("n1", state.RecordsVolumes)
	a.orders()
	if m := a.assignments(); !m.Full {
		t.Errorf("got %v", m)
	}
}

func TestOrdersComeBeforeTheirTasksAndOnlyToTheirNodes(t *testing.T) {
	r := newCluster(t)
	r.deploy(2)
	r.record()
	a, b := r.keeper("n1", state.RecordsVolumes), r.keeper("n2", state.RecordsVolumes)
	for _, a := range []*agent{a, b} {
		a.orders()
		a.assignments()
	}
	r.record(row("web/vol", "n1"))
	r.assign(1, "n1")
	if m := a.orders(); len(m.Volumes) != 1 || m.Index < m.Volumes[0].Epoch {
		t.Errorf("got %v", m)
	}
	a.assignments()
	r.assign(2, "n2")
	b.assignments()

	r.change("web/vol", func(v *api.Volume) { v.Operation = &api.VolumeOperation{Id: "op", Target: "n2"} })
	if m := b.orders(); len(m.Volumes) != 1 {
		t.Errorf("the target of an operation got %v", m)
	}
	r.change("web/vol", func(v *api.Volume) { v.Operation.Outcome = api.OutcomeFailed })
	if m := b.orders(); len(m.Volumes) != 0 {
		t.Errorf("after the operation: %v", m)
	}
}

func TestAReportIsEvaluatedUntilItIsRecorded(t *testing.T) {
	r := newCluster(t)
	r.record(row("web/vol", "n1"))
	a := r.keeper("n1", state.RecordsVolumes)
	refusals := []error{&state.Refusal{Kind: state.Stale}, &state.Refusal{Kind: state.Stale}, errors.New("disk full")}
	refuse := func() (err error) {
		if len(refusals) > 0 {
			err, refusals = refusals[0], refusals[1:]
		}
		return err
	}
	r.gate.volumes.Store(&refuse)
	a.hold(a.orders().Index, "web/vol")
	r.eventually("the volume exists", func() bool { return r.store.View().Copies("web/vol")[0].Exists })
}

func TestReportsShareEntriesAndHoldUpNoSession(t *testing.T) {
	r := newCluster(t)
	var all []*agent
	for i := range 4 {
		node := fmt.Sprint("n", i)
		r.record(row("web/"+node, node))
		all = append(all, r.keeper(node, state.RecordsVolumes))
	}
	var entries atomic.Int64
	held := make(chan struct{})
	wait := func() error {
		entries.Add(1)
		select {
		case <-held:
		case <-t.Context().Done():
		}
		return nil
	}
	r.gate.volumes.Store(&wait)
	for _, a := range all {
		a.hold(a.orders().Index, "web/"+a.id)
		a.sync()
		r.eventually("the first entry", func() bool { return entries.Load() == 1 })
	}
	close(held)
	for _, a := range all {
		r.eventually("the volume exists", func() bool { return r.store.View().Copies("web/" + a.id)[0].Exists })
	}
	if n := entries.Load(); n != 2 {
		t.Errorf("%d entries", n)
	}
}

func TestOrdersAreAnnouncedOnceNoEngineIsTooOld(t *testing.T) {
	r := newCluster(t)
	r.do(&api.Command{Kind: &api.Command_PutNode{PutNode: &api.Node{Id: "e1", Name: "e1", Role: api.RoleEngine}}})
	if r.keeper("n1", state.RecordsVolumes).welcome.OrdersVolumes {
		t.Error("with an old engine")
	}
	if !r.keeper("e1", state.RecordsVolumes).welcome.OrdersVolumes {
		t.Error("not after its upgrade")
	}
}

// The report doesn't change when the node that the host was before is removed, so the agent doesn't repeat it.
func TestReportsAreEvaluatedAgainWhenANodeIsRemoved(t *testing.T) {
	r := newCluster(t)
	r.keeper("old", state.RecordsVolumes)
	r.record(row("web/vol", "old"))
	r.change("web/vol", func(v *api.Volume) { v.Exists, v.Mark = true, "1" })
	a := r.keeper("new", state.RecordsVolumes)
	a.hold(a.orders().Index, "web/vol")
	r.eventually("the copy has a row", func() bool { return len(r.store.View().Copies("web/vol")) == 2 })
	r.do(&api.Command{Kind: &api.Command_ChangeVolumes{ChangeVolumes: &api.ChangeVolumes{
		Delete: []*api.Volume{r.store.View().CopyOn("web/vol", "new")},
	}}})
	r.do(&api.Command{Kind: &api.Command_RemoveNode{RemoveNode: &api.RemoveNode{Id: "old"}}})
	r.eventually("the row follows its data", func() bool { return r.store.View().Copies("web/vol")[0].NodeId == "new" })
}

func TestAFirstReportIsRecordedEvenIfItChangesNoRow(t *testing.T) {
	r := newCluster(t)
	r.record(row("web/vol", "n1"))
	a := r.keeper("n2", state.CommandSet)
	index := a.orders().Index
	unreported := func() []string { return r.store.View().Node("n2").VolumesUnreported }
	require.Equal(t, []string{api.RuntimeDocker, api.RuntimeProcess}, unreported())
	report := &api.VolumeReport{Index: index, Runtimes: []string{api.RuntimeProcess}}
	a.send(&api.AgentMessage{Kind: &api.AgentMessage_Volumes{Volumes: report}})
	r.eventually("only Docker is left", func() bool { return slices.Equal(unreported(), []string{api.RuntimeDocker}) })
}
