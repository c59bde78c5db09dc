package docker_test

import (
	"context"
	"crypto/rand"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/image/registrytest"
	"orch/agent/task"
	"orch/engine/api"
)

// Two stacks pull images with a common layer, whose first download stops halfway.
func TestStalledPullIsTriedAgain(t *testing.T) {
	n := newNode(t, registrytest.Token)
	n.rt.SetStallTimeout(3 * time.Second)
	data := make([]byte, 4<<20)
	rand.Read(data)
	n.Put("a", "1", map[string][]byte{"data": data})
	n.Put("b", "1", map[string][]byte{"data": data})
	n.SetMode(registrytest.StallOnce)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	results := make(chan error, 2)
	for _, stack := range []string{"a", "b"} {
		starting, started := context.WithCancel(ctx)
		go func() {
			defer started()
			spec := &api.TaskSpec{Image: n.Host + "/" + stack + ":1"}
			results <- n.rt.Prepare(ctx, &task.Task{ID: stack + "/web.1#1", Stack: stack, Spec: spec}, func(s string) {
				if strings.Contains(s, "%") {
					started()
				}
			})
		}()
		<-starting.Done()
	}
	require.NoError(t, <-results)
	require.NoError(t, <-results)

	n.rt.SetStallTimeout(100 * time.Millisecond)
	n.SetMode(registrytest.Slow)
	require.ErrorContains(t, n.prepare("c:1"), "the pull made no progress for 100ms; it was tried 3 times")
}
