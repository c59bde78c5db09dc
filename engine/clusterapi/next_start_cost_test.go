package clusterapi_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/clusterapi"
	"orch/engine/simulate/simtest"
)

// BenchmarkListStacks lists the same services on 100 nodes: awake, asleep, and without room to wake. A replicated
// service in their way can be scaled down, but for a global one the search for advice tries every node in vain.
func BenchmarkListStacks(b *testing.B) {
	const nodes = 100
	for _, services := range []int{100, 1000} {
		w := simtest.New()
		w.Quick = true
		for i := range nodes {
			require.NoError(b, w.NodeUp(&api.Node{Id: fmt.Sprint("n", i), Name: fmt.Sprint("n", i)}))
		}
		memory := w.State.View().Node("n0").Facts.Memory
		run := func(stack string, s *api.ServiceSpec, memory int64) {
			s.Task.Resources = &api.Resources{Memory: memory}
			_, err := w.Apply(stackOf(stack, s), "run")
			require.NoError(b, err)
		}
		server := &clusterapi.Server{Store: &desk{world: w}}
		measure := func(name string, isStranded bool) {
			require.NoError(b, w.Advance(time.Minute))
			b.Run(fmt.Sprint(services, "/", name), func(b *testing.B) {
				for b.Loop() {
					r, err := server.ListStacks(b.Context(), nil)
					require.NoError(b, err)
					require.Equal(b, isStranded, r.Msg.Stacks[0].Services[0].NextStart.GetProblem() != "")
				}
			})
		}
		for i := range services {
			run(fmt.Sprint("a", i), sleeper(container("web")), memory/20)
		}
		measure("awake", false)
		for i := range services {
			require.NoError(b, simtest.SetScale(w, fmt.Sprint("a", i, "/web"), api.ScaleSleep, 0))
		}
		measure("asleep", false)
		for _, mode := range []string{api.ModeReplicated, api.ModeGlobal} {
			hog := container("hog")
			hog.Mode, hog.Replicas = mode, nodes
			run(mode, hog, memory)
			measure("stranded-by-"+mode, true)
			require.NoError(b, w.SetStack(mode, api.StackRemove))
		}
	}
}
