package eval

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
)

func TestAutoscaleSpec(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, map[string]string{"x.star": `
web = service("web", image = "x", ports = [port(80, publish = 80, protocol = "http")],
    replicas = autoscale(min = 0, max = 20, requests = 70, sleep_after = "1h", ignore = ["/health"]))
more = web.with_(name = "more", ports = [port(80, publish = 81)],
    replicas = autoscale(min = 3, max = web.replicas.max, requests = 0.5))
fixed = web.with_(name = "fixed", ports = [], replicas = 2)
stack("s", services = [web, more, fixed])
`})
	r, err := Eval(t.Context(), Options{Path: dir + "/x.star"})
	require.NoError(t, err)
	assert.Empty(t, r.Warnings)
	web, more := serviceOf(t, r.Spec, "web"), serviceOf(t, r.Spec, "more")
	want := &api.AutoscaleSpec{}
	require.NoError(t, spec.Edit(want, []*api.FieldChange{
		{Path: "max", New: "20"}, {Path: "policy", New: spec.ByRequests}, {Path: "params_json", New: `{"target":70}`},
		{Path: "down_after", New: "300s"}, {Path: "sleep_after", New: "3600s"}, {Path: "warm_up", New: "30s"},
		{Path: "ignore", New: `["/health"]`},
	}))
	assert.Empty(t, spec.Diff(want, web.Autoscale))
	assert.Equal(t, []int32{1, 3, 20}, []int32{web.Replicas, more.Replicas, more.Autoscale.Max})
	assert.JSONEq(t, `{"target": 0.5}`, more.Autoscale.ParamsJson)
	assert.Nil(t, serviceOf(t, r.Spec, "fixed").Autoscale)
	isLibrary := func(f *api.BundleFile) bool { return f.Path == "@orch//scaling.star" }
	assert.True(t, slices.ContainsFunc(r.Bundle.Files, isLibrary), "the release keeps the code of its policy")
}

func TestAutoscaleInAStack(t *testing.T) {
	const head = `load("@orch//scaling.star", "by_cpu")
sleeps = autoscale(min = 0)
def typo(s): return s.requets()
def half(s): return s.value(probe.exec(["n"])) / 2
def one(s): return 1
db = service("db", image = "x", replicas = sleeps, mounts = [mount("data", "/data")])
web = service("web", image = "x", replicas = sleeps, ports = [port(80, publish = 80)], depends_on = [ready(db)])
def worker(**args): return service("worker", image = "x", replicas = autoscale(max = 2, **args))
`
	for _, c := range []struct{ services, want string }{
		{`db, web`, ""},
		{`db, web, worker(min = 0, policy = one)`, ""},
		{`db, web.with_(replicas = 1)`, `x.star:2:10: warning: service "db" never sleeps, because "web" needs it`},
		{`db, web.with_(depends_on = [])`, `"db" never sleeps, because nothing could wake it`},
		{`db, web, service("c", image = "x", env = {"A": web.url(80)})`, `"web", which may be asleep`},
		{`db, web, worker(policy = typo)`,
			"x.star:3:22: warning: a trial run of the scaling policy failed: s has no .requets field or method"},
		{`db, web, worker(policy = half)`, "policy half returned 0.5 (float): a count is a whole number"},
		{`db, web, worker(policy = by_cpu, params = {"target": 0})`, "target must be a number greater than 0"},
		{`db, web, worker(requests = 1)`, "the service has no route and no published"},
		{`web, db.with_(replicas = autoscale(max = 2, policy = one))`,
			`x.star:9:49: service "db": its volume "data" stays on one node, so it may only sleep`},
	} {
		t.Run(c.services, func(t *testing.T) {
			files := LibraryFiles()
			files["x.star"] = []byte(head + `stack("s", services = [` + c.services + "])\n")
			r, err := Eval(t.Context(), Options{Bundle: newBundle("x.star", files), MaxTime: time.Minute})
			if c.want == "" {
				require.NoError(t, err)
				assert.Empty(t, r.Warnings)
			} else {
				assert.Contains(t, fmt.Sprint(err, r.Warnings), c.want)
			}
		})
	}
}
