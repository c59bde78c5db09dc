package history

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

const mib = 1 << 20

var (
	// now is just before the end of an hour, so that steps of an hour begin at full hours.
	now     = time.Date(2026, 3, 10, 11, 59, 0, 0, time.UTC)
	longAgo = now.AddDate(0, -2, 0)
	n1      = &api.Node{Name: "n1", CreatedAt: timestamppb.New(longAgo)}
	n2      = &api.Node{Name: "n2", CreatedAt: timestamppb.New(longAgo)}
)

// shop returns a stack whose only service has a memory limit.
func shop(limit int64, sidecars ...*api.Sidecar) *api.StackSpec {
	task := &api.TaskSpec{
		Runtime: api.RuntimeProcess, Resources: &api.Resources{MemoryLimit: limit}, Sidecars: sidecars,
	}
	web := &api.ServiceSpec{Name: "web", Mode: api.ModeReplicated, Replicas: 1, Task: task}
	return &api.StackSpec{Name: "shop", Services: []*api.ServiceSpec{web}}
}

// deployed returns a cluster in which the releases of a stack were deployed long ago.
func deployed(t *testing.T, releases ...*api.StackSpec) state.View {
	s := state.New()
	for i, stack := range releases {
		require.NoError(t, s.Apply(uint64(i+1), &api.Command{
			Version: state.CommandSet, Time: timestamppb.New(longAgo),
			Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
				BaseRelease: uint64(i),
				Release:     &api.Release{Stack: stack.Name, Spec: stack},
				Versions:    map[string]string{"web": spec.Version(stack.Services[0].Task)},
			}},
		}).Err)
	}
	return s.View()
}

// fourHours returns a merger for the steps that begin at 8, 9, 10 and 11 o'clock.
func fourHours(v state.View) *Merger {
	return NewMerger(v, Selection{Last: 4 * time.Hour, MaxSteps: 4, Services: v.ServicesOf("shop")}, now)
}

// recorded returns the answer of a node that has recorded some whole hours.
func recorded(steps []uint32, versions ...*api.VersionHistory) *api.NodeHistory {
	h := &api.NodeHistory{Versions: versions}
	for _, step := range steps {
		h.Host = append(h.Host, &api.HostPoint{Step: step, Seconds: 3600})
	}
	return h
}

var allSteps = []uint32{0, 1, 2, 3}

func version(name string, points ...*api.VersionPoint) *api.VersionHistory {
	return &api.VersionHistory{Service: "shop/web", Version: name, Points: points}
}

func running(steps ...uint32) (points []*api.VersionPoint) {
	for _, step := range steps {
		points = append(points, &api.VersionPoint{Step: step, Tasks: 1})
	}
	return points
}

func TestMeansAreAddedAndPeaksSurvive(t *testing.T) {
	m := fourHours(deployed(t, shop(0)))
	m.Add(n1, recorded(allSteps, version("a", &api.VersionPoint{
		Tasks: 3, Memory: 300 * mib, TaskMemoryPeak: 900 * mib, Requests: 3600, RequestsPeak: 7,
		FirstBucket: 10, Latency: []uint64{3600}, LatencyPeak: 10,
	})))
	m.Add(n2, recorded(allSteps, version("a", &api.VersionPoint{
		Tasks: 1, Memory: 500 * mib, TaskMemoryPeak: 600 * mib, Requests: 36, Failures: 36, RequestsPeak: 1,
		FirstBucket: 40, Latency: []uint64{36}, LatencyPeak: 40,
	})))
	h := m.Report().Services[0]
	first := h.Points[0]
	require.EqualValues(t, 4, first.Tasks)
	require.EqualValues(t, 200*mib, first.TaskMemory)
	require.InDelta(t, 1.01, first.RequestsPerSecond, 1e-6)
	require.InDelta(t, api.LatencyBound(10).Seconds(), first.LatencyP95Seconds, 1e-6)
	require.InDelta(t, api.LatencyBound(40).Seconds(), first.LatencyPeakSeconds, 1e-6)

	require.EqualValues(t, 1, h.Total.Tasks, "it had no task in three of the four steps")
	require.EqualValues(t, 200*mib, h.Total.TaskMemory, "steps without a task don't lower the mean of one")
	require.EqualValues(t, 900*mib, h.Total.TaskMemoryPeak)
	require.EqualValues(t, 36, h.Total.Failures)
}

func TestGaps(t *testing.T) {
	joinedAtTen := &api.Node{Name: "n2", CreatedAt: timestamppb.New(now.Add(-119 * time.Minute))}
	halfOfStepTwo := recorded(allSteps, version("a", running(0, 1, 2, 3)...))
	halfOfStepTwo.Host[2].Seconds = 1800
	// n1 has run a task all the time, but lacks step 1. Each step is shown as its tasks, with ? if it is partial.
	for name, c := range map[string]struct {
		node   *api.Node
		answer *api.NodeHistory
		want   string
	}{
		"a node without the service fills no gap":  {n2, recorded(allSteps), "0:1 2:1 3:1 "},
		"nor does its own gap count":               {n2, recorded(nil), "0:1 2:1 3:1 "},
		"a step that only one node has is partial": {n2, halfOfStepTwo, "0:2 1:1? 2:2? 3:2 "},
		"the time before a node joined is no gap": {
			joinedAtTen, recorded([]uint32{2, 3}, version("a", running(2, 3)...)), "0:1 2:2 3:2 ",
		},
		"points outside the range or the recorded time are dropped": {
			joinedAtTen, recorded([]uint32{2, 3, 9}, version("a", running(0, 9)...)), "0:1 2:1 3:1 ",
		},
	} {
		m := fourHours(deployed(t, shop(0)))
		m.Add(n1, recorded([]uint32{0, 2, 3}, version("a", running(0, 2, 3)...)))
		m.Add(c.node, c.answer)
		report := m.Report()
		got := ""
		for _, p := range report.Services[0].Points {
			got += fmt.Sprint(p.Step, ":", p.Tasks)
			if p.Partial {
				got += "?"
			}
			got += " "
		}
		require.Equal(t, c.want, got, name)
		require.Equal(t, time.Hour, report.Unrecorded["n1"].AsDuration(), name)
		require.Equal(t, c.answer == halfOfStepTwo, report.Unrecorded["n2"] != nil, name)
	}
}

func TestMarks(t *testing.T) {
	// Version b appears in step 1 and is rolled back in step 3.
	m := fourHours(deployed(t, shop(0)))
	m.Add(n1, recorded(allSteps, version("a", running(0, 1, 3)...), version("b", running(1, 2, 3)...)))
	describe := func(releases ...*api.HistoryMark) (all []string) {
		for _, mark := range m.services["shop/web"].history(m.period, releases).Marks {
			all = append(all, fmt.Sprint(mark.At.AsTime().Format("15:04 "), mark.Release, " ", mark.Version))
		}
		return all
	}
	release := func(number uint64, version string, hour int) *api.HistoryMark {
		at := time.Date(2026, 3, 10, hour, 30, 0, 0, time.UTC)
		return &api.HistoryMark{Release: number, Version: version, At: timestamppb.New(at)}
	}
	require.Equal(t, []string{"09:00 0 b", "11:00 0 a"}, describe(), "no release is kept")
	require.Equal(t, []string{"09:30 2 b", "11:00 0 a"}, describe(release(1, "a", 1), release(2, "b", 9)))
	require.Equal(t, []string{"08:30 2 b", "11:30 3 a"}, describe(release(2, "b", 8), release(3, "a", 11)))
}

func TestQueriesStayWithinTheLimits(t *testing.T) {
	v := deployed(t, shop(0))
	for _, count := range []int{1, 100, 1000, 60_000} {
		for _, last := range []time.Duration{time.Second, 7 * time.Hour, api.HistoryKept} {
			s := Selection{Last: last, MaxSteps: api.MaxHistorySteps}
			for i := range count {
				s.Services = append(s.Services, &api.Service{Id: fmt.Sprint("shop/s", i), Stack: "shop"})
			}
			asked := 0
			for _, q := range NewMerger(v, s, now).Queries() {
				require.NoError(t, q.Validate())
				require.Less(t, len(q.Services)*int(q.Steps), api.MaxHistoryPoints/2)
				require.LessOrEqual(t, count*int(q.Steps), max(count, maxReportPoints))
				require.Equal(t, longAgo, q.Stacks["shop"].AsTime(), "this leaves out earlier stacks of that name")
				require.GreaterOrEqual(t, time.Duration(q.Steps)*q.Step.AsDuration(), last)
				asked += len(q.Services)
			}
			require.Equal(t, count, asked)
		}
	}
}

func TestMemoryLimitOfEachStep(t *testing.T) {
	sidecar := func(limit int64) *api.Sidecar {
		return &api.Sidecar{Name: "log", Task: &api.TaskSpec{Resources: &api.Resources{MemoryLimit: limit}}}
	}
	otherImage := shop(100)
	otherImage.Services[0].Task.Image = "web:2"
	// The first version has a limit of 100, and runs in steps 0 and 1. The next one runs in steps 1 and 2.
	for name, c := range map[string]struct {
		next      *api.StackSpec
		isUnknown bool
		want      []uint64
	}{
		"the limit stays":         {next: otherImage, want: []uint64{100, 100, 100, 0}},
		"the limit is raised":     {next: shop(200), want: []uint64{100, 0, 200, 0}},
		"the limit is removed":    {next: shop(0), want: []uint64{100, 0, 0, 0}},
		"a sidecar has a limit":   {next: shop(100, sidecar(20)), want: []uint64{100, 0, 120, 0}},
		"a sidecar has none":      {next: shop(100, sidecar(0)), want: []uint64{100, 0, 0, 0}},
		"the release is not kept": {next: otherImage, isUnknown: true, want: []uint64{100, 0, 0, 0}},
	} {
		releases := []*api.StackSpec{shop(100), c.next}
		if c.isUnknown {
			releases = releases[:1]
		}
		m := fourHours(deployed(t, releases...))
		first := spec.Version(shop(100).Services[0].Task)
		next := spec.Version(c.next.Services[0].Task)
		m.Add(n1, recorded(allSteps, version(first, running(0, 1)...), version(next, running(1, 2)...)))
		// This node has only forwarded a request, which says nothing about the limits of tasks.
		m.Add(n2, recorded(allSteps, version("other", &api.VersionPoint{Step: 0, Requests: 1})))
		var got []uint64
		for _, p := range m.Report().Services[0].Points {
			got = append(got, p.TaskMemoryLimit)
		}
		require.Equal(t, c.want, got, name)
	}
}
