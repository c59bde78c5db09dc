package hosts

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
)

//orch:covers internal/traffic engine/monitor/review engine/control/rollout playbooks/lib/traffic.star

// TestGuardedOnAQuietSite confirms two cells of the table in cmd/e2e/guarded: everything fails, at one request in ten
// seconds and at one a minute. The old version has had no requests before.
func TestGuardedOnAQuietSite(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	playbook := filepath.Join(w.Dir, "shop.star")
	e2e.Must(t, os.WriteFile(playbook, []byte(guardedShop), 0o644))
	w.Orch(w.Hosts[0], "run", playbook, "--set", "tag=v1")
	release := func(tag string) (string, error) {
		args := []string{"run", playbook, "--set", "tag=" + tag, "--set", "fault=errors", "--set", "standby=30s"}
		out, err := w.Command(w.Hosts[0], args...).CombinedOutput()
		return string(out), err
	}

	visitors := w.trickle(9090, 10*time.Second)
	out, err := release("v2")
	visitors.stop()
	visitors.work.Wait()
	require.Error(t, err)
	require.Contains(t, out, "was rolled back")
	require.LessOrEqual(t, visitors.failed.Load(), int64(10))
	t.Logf("one request in ten seconds: rolled back after %d failed", visitors.failed.Load())

	visitors = w.trickle(9090, time.Minute)
	out, err = release("v3")
	require.NoError(t, err, out)
	require.Contains(t, out, "so it is untested")
	isReported := func() bool {
		require.LessOrEqual(t, visitors.failed.Load(), int64(10))
		said, _ := w.Command(w.Hosts[0], "doctor", "-o", "json").Output() // it exits with 1 for a problem
		return strings.Contains(string(said), "requests_failing")
	}
	require.True(t, e2e.Becomes(12*time.Minute, isReported))
	t.Logf("one request a minute: reported after %d failed", visitors.failed.Load())
}

// trickle sends one request in each interval, to each host in turn.
func (w *world) trickle(port int, interval time.Duration) *load {
	l, ctx := w.newLoad()
	client := &http.Client{Timeout: 40 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	l.work.Go(func() {
		ticks := time.NewTicker(interval)
		defer ticks.Stop()
		for i := 0; ; i++ {
			select {
			case <-ctx.Done():
				return
			case <-ticks.C:
				l.ask(ctx, client, http.MethodGet, fmt.Sprintf("http://%s:%d/", w.Hosts[i%len(w.Hosts)].Addr, port))
			}
		}
	})
	return l
}
