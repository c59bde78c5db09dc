package browser

import (
	"encoding/json"
	"math"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/history"
	"orch/agent/history/historytest"
	"orch/cmd/e2e"
	"orch/engine/api"
	"orch/engine/membership/datadir"
	"orch/internal/testneed"
)

// leakingMonth returns the samples of a month in which shop/web got a version that leaks ten days ago, and a repaired
// one three days ago. The node was off for a day in between.
func leakingMonth(now, stackCreated time.Time, repaired string) func(time.Time) *history.Sample {
	const mib = 1 << 20
	return func(t time.Time) *history.Sample {
		daysAgo := now.Sub(t).Hours() / 24
		if daysAgo > 5 && daysAgo < 6 {
			return nil
		}
		version := history.Version{Service: "shop/web", StackCreated: stackCreated.UnixNano(), Hash: "0a1b2c3d4e5f"}
		busy := 1 + 0.7*math.Sin(2*math.Pi*daysAgo)
		memory := uint64((100 + 10*busy) * mib)
		switch {
		case daysAgo < 3:
			version.Hash = repaired
		case daysAgo < 10:
			version.Hash = "badbadbadbad"
			memory += uint64((10 - daysAgo) * 50 * mib)
		}
		traffic := history.TrafficSample{Version: version, Latency: make([]uint64, api.LatencyBuckets)}
		traffic.Latency[api.LatencyBucket(time.Duration(busy*float64(30*time.Millisecond)))] = uint64(600 * busy)
		if daysAgo > 3.1 && daysAgo < 3.11 {
			traffic.Failures = 150
		}
		task := history.TaskSample{
			Version: version, CPUs: float32(0.2 * busy), Memory: memory, Anonymous: memory - 20*mib,
		}
		disk := &api.DiskPoint{Path: "/var/lib/orch", Used: uint64((50 - daysAgo) * 1024 * mib), Total: 80 << 30}
		return &history.Sample{
			CPUs: float32(0.5 * busy), CPUsTotal: 2, Memory: 1024*mib + 2*memory, MemoryTotal: 4096 * mib,
			Disks: []*api.DiskPoint{disk},
			Tasks: []history.TaskSample{task, task}, Traffic: []history.TrafficSample{traffic},
		}
	}
}

// A month in a node's files reaches the command line, a plan and the charts.
func TestUsageHistory(t *testing.T) {
	testneed.Programs(t, "chromium")
	c := e2e.NewLocal(t)
	path := c.Write("shop.star", `
stack("shop", services = [service("web", runtime = "process", command = ["sleep", "987316"],
    resources = resources(memory_limit = param("limit", default = "1Gi")), update = rollout(monitor = "0s"))])`)
	c.Orch("run", "-d", path, "--timeout", "1m")
	var releases []struct {
		CreatedAt time.Time `json:"created_at"`
	}
	var details []struct {
		Service struct{ Version string }
	}
	e2e.Must(t, json.Unmarshal([]byte(c.Orch("service", "inspect", "shop/web")), &details))
	e2e.Must(t, json.Unmarshal([]byte(c.Orch("stack", "releases", "shop", "-o", "json")), &releases))
	c.Orch("down")
	now := time.Now()
	historytest.Fill(filepath.Join(c.Home, datadir.UsageHistory), now.Add(-29*24*time.Hour), now.Add(-10*time.Minute),
		leakingMonth(now, releases[0].CreatedAt, details[0].Service.Version))
	c.Orch("run", "-d", path, "--timeout", "1m")

	require.Regexp(t, `shop/web +0\.20 +0\.34 +\d+M +46\dM `, c.Orch("stats", "--since", "30d"))
	require.Regexp(t, `badbadbadbad +- +0\.20 +0\.34 +\d+M +46\dM `, c.Orch("stats", "--since", "30d", "shop/web"))
	plan := func(limit string) string {
		cmd := c.Command("plan", path, "--set", "limit="+limit)
		out, _ := cmd.CombinedOutput()
		require.Equal(t, 3, cmd.ProcessState.ExitCode(), "as for any plan with changes")
		return string(out)
	}
	const warning = "the memory limit of service web (256 MiB) is below its peak of the last week: a task used 44"
	require.Contains(t, plan("256Mi"), warning)
	require.NotContains(t, plan("512Mi"), "below its peak")
	require.Equal(t, 1, strings.Count(c.Orch("run", "-d", path, "--set", "limit=256Mi", "--timeout", "1m"), warning))

	p := openUI(t, c)
	p.open(p.url + "/service/shop/web")
	p.click(`#ranges a[href*="30d"]`)
	p.shows("badbadbadbad")
	p.until(`[...document.querySelectorAll(".mark text")].some(e => e.textContent === "#3")`)
	p.until(`!!document.querySelector("path.limit")`) // of the repaired version, whose release is kept
	p.inspect("service-history")
	p.click(`#ranges a[href*="1h"]`)
	p.shows("limit 256 MiB, above the chart")
	p.inspect("service-last-hour")

	p.open(p.url + "/nodes")
	p.click(`main a[href^="/node/"]`)
	p.click(`#ranges a[href*="7d"]`)
	p.shows("Disk /var/lib/orch")
	p.shows("capacity 80 GiB")
	p.inspect("node-history")
}
