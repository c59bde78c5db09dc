package volume_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/state"
	"orch/engine/volume"
)

const data = "app/data"

// rig is a simulated cluster. Its agents and loops only act when it settles.
type rig struct {
	*testing.T
	*simulate.World
}

func newRig(t *testing.T, nodes ...string) rig {
	r := rig{t, simulate.New()}
	r.join(nodes...)
	return r
}

func (r rig) view() state.View { return r.State.View() }

func (r rig) must(err error) {
	r.Helper()
	require.NoError(r, err)
}

func (r rig) join(nodes ...string) {
	for _, name := range nodes {
		r.must(r.NodeUp(&api.Node{Id: name, CreatedAt: timestamppb.New(r.Now)}))
	}
}

// joinOld adds a node whose agent knows no rows.
func (r rig) joinOld(name string) {
	r.must(r.NodeUp(&api.Node{Id: name, Facts: &api.NodeFacts{
		CpusMilli: 8000, Memory: 16 << 30, CommandSet: 10, Runtimes: []*api.RuntimeFacts{{Name: api.RuntimeDocker}},
	}}))
}

func (r rig) pass(d time.Duration) {
	r.Helper()
	r.must(r.Advance(d))
}

func (r rig) commit(commands ...*api.Command) {
	r.Helper()
	for _, c := range commands {
		_, err := r.Propose(c)
		r.must(err)
	}
}

// service returns a service with mounts of volumes, or of folders for names that are paths.
func service(name string, replicas int32, sources ...string) *api.ServiceSpec {
	s := &api.ServiceSpec{
		Name: name, Mode: api.ModeReplicated, Replicas: replicas,
		Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "db"},
	}
	for i, source := range sources {
		m := &api.Mount{Type: api.MountVolume, Source: source, Target: fmt.Sprint("/", i)}
		if strings.HasPrefix(source, "/") {
			m.Type = api.MountBind
		}
		s.Task.Mounts = append(s.Task.Mounts, m)
	}
	return s
}

// stack returns the stack "app". A volume named "cache" has on_remove = "delete", and one named "nfs" isn't pinned.
func stack(services ...*api.ServiceSpec) *api.StackSpec {
	s, declared := &api.StackSpec{Name: "app", Services: services}, map[string]bool{}
	for _, svc := range services {
		for _, m := range svc.Task.Mounts {
			if m.Type == api.MountVolume && !declared[m.Source] {
				v := &api.VolumeSpec{Name: m.Source, Unpinned: m.Source == "nfs"}
				if m.Source == "cache" || m.Source == "nfs" {
					v.OnRemove = api.OnRemoveDelete
				}
				s.Volumes, declared[m.Source] = append(s.Volumes, v), true
			}
		}
	}
	return s
}

func (r rig) run(services ...*api.ServiceSpec) {
	r.Helper()
	_, err := r.Apply(stack(services...), "run")
	r.must(err)
	r.pass(time.Minute)
}

func (r rig) removeStack() {
	r.Helper()
	r.must(r.SetStack("app", api.StackRemove))
	r.pass(time.Minute)
	require.Nil(r, r.view().Stack("app"))
}

type decision func(state.View, *api.VolumeRequest, string, time.Time) (*api.ChangeVolumes, error)

// do carries out an operator's request for a volume, with an optional node.
func (r rig) do(decide decision, id string, node ...string) {
	r.Helper()
	c, err := decide(r.view(), &api.VolumeRequest{Volume: id, Node: strings.Join(node, "")}, "ann", r.Now)
	r.must(err)
	r.commit(volume.Command(c))
	r.pass(time.Minute)
}

func (r rig) refuses(want string, decide decision, id string, node ...string) {
	r.Helper()
	_, err := decide(r.view(), &api.VolumeRequest{Volume: id, Node: strings.Join(node, "")}, "ann", r.Now)
	require.ErrorContains(r, err, want)
	require.ErrorAs(r, err, new(*state.Refusal))
}

func (r rig) same(want, got []string) {
	r.Helper()
	if !slices.Equal(slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got))) {
		r.Fatalf("got %q, want %q", got, want)
	}
}

// has checks all rows, each as "name@generation node-id condition".
func (r rig) has(want ...string) {
	r.Helper()
	var got []string
	for _, row := range r.view().Volumes() {
		d := volume.Diagnose(r.view(), row)
		status := &api.VolumeStatus{Row: row, Condition: d.Condition}
		advice.On(r.view(), r.Now.Add(time.Hour)).SetVolumeAdvice(status)
		require.NotContains(r, d.Problem+status.Advice, "%!")
		require.Equal(r, d.Problem == "", status.Advice == "")
		namesRecovery := strings.Contains(status.Advice, "`orch volume recover ")
		require.Equal(r, namesRecovery, status.AdviceCode == api.AdviceRecoverVolume, status.Advice)
		got = append(got, fmt.Sprintf("%s@%d %s %s", row.Name(), row.Generation, row.NodeId, d.Condition))
	}
	r.same(want, got)
}

// holds checks the copies on all disks, each as "host name".
func (r rig) holds(want ...string) {
	r.Helper()
	var got []string
	for _, c := range r.Copies() {
		got = append(got, c.Host+" "+c.Name)
	}
	r.same(want, got)
}

// serves checks the ids of the nodes on which tasks serve.
func (r rig) serves(want ...string) {
	r.Helper()
	var got []string
	for _, t := range r.view().Tasks() {
		if state.Serving(t) && r.view().Node(t.NodeId).GetStatus() == api.NodeUp {
			got = append(got, t.NodeId)
		}
	}
	r.same(want, got)
}

// held returns a copy of the volume `data`, as a node reports it.
func held(generation uint64, mark string) *api.HostVolume {
	return &api.HostVolume{Id: data, Runtime: api.RuntimeDocker, Generation: generation, Mark: mark}
}

// report commits what a current report changes, and checks that the same report then changes nothing.
func (r rig) report(node string, all ...*api.HostVolume) {
	r.Helper()
	observe := func() *api.ChangeVolumes {
		report := &api.VolumeReport{Index: r.view().Index(), Held: all, Runtimes: []string{api.RuntimeDocker}}
		return volume.Observe(r.view(), node, report, r.Now)
	}
	if c := observe(); c != nil {
		r.commit(volume.Command(c))
	}
	require.Nil(r, observe())
}

// tend runs the leader's loop alone.
func (r rig) tend() {
	r.Helper()
	for commands, _ := volume.Next(r.view(), r.Now); len(commands) > 0; commands, _ = volume.Next(r.view(), r.Now) {
		r.commit(commands...)
	}
}

// put stores a row of the volume `data`, which has data with the mark "m" unless change says otherwise.
func (r rig) put(node string, change ...func(*api.Volume)) {
	number, _ := r.view().NextCopy(data)
	row := &api.Volume{
		Id: data, Number: number, Kind: api.VolumeManaged, Runtime: api.RuntimeDocker, NodeId: node, NodeName: node,
		Exists: true, Mark: "m", Slots: []string{fmt.Sprint("app/db.", number)},
	}
	for _, f := range change {
		f(row)
	}
	r.commit(volume.Command(&api.ChangeVolumes{Put: []*api.Volume{row}}))
}

// adviceOn returns the advice about the copy of the volume on a node.
func (r rig) adviceOn(node string) string {
	return advice.Text(advice.On(r.view(), r.Now).ForVolume(r.view().CopyOn(data, node))...)
}
