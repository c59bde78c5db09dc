package builtins

import (
	"strconv"
	"strings"

	"go.starlark.net/starlark"

	"orch/engine/api"
)

// percentKind reads percentages, 10 or "10%", as int.
var percentKind = Kind{Name: "percentage", Stub: "int | str", read: func(v starlark.Value) (any, error) {
	n := v
	if s, ok := v.(starlark.String); ok {
		digits, percent := strings.CutSuffix(string(s), "%")
		if i, err := strconv.Atoi(digits); err == nil && percent {
			n = starlark.MakeInt(i)
		}
	}
	if i, ok := n.(starlark.Int); ok {
		if i, ok := i.Int64(); ok && i >= 0 && i <= 100 {
			return int(i), nil
		}
	}
	return nil, wrong(`a percentage from 0 to 100, such as 10 or "10%"`, v)
}}

// methodKind reads HTTP methods.
var methodKind = Kind{Name: "HTTP method", Stub: "str", read: func(v starlark.Value) (any, error) {
	s, ok := v.(starlark.String)
	if ok && s != "" && strings.Trim(string(s), "ABCDEFGHIJKLMNOPQRSTUVWXYZ-") == "" {
		return string(s), nil
	}
	return nil, wrong(`an HTTP method such as "POST"`, v)
}}

var trafficOp = op(&Func{
	Name: "r.traffic",
	Doc: "Sets the new version's share of the traffic through published ports.\n" +
		`The share applies to connections or, with protocol "http", to requests. It lasts until the next r.traffic ` +
		"or the end of the rollout, and a rollback removes all traffic from the new version. A version without a " +
		"ready task gets no traffic, whatever its share. With mirror, a version without traffic receives copies of " +
		`requests (protocol "http"), marked with the header X-Orch-Mirrored: true. Its responses are discarded, and ` +
		"no client waits for them. During mirroring, probe.traffic and probe.compare evaluate both versions on the " +
		"mirrored requests.",
	Params: []Param{
		{Name: "new", Kind: percentKind, Default: "None",
			Doc: `Percentage for the new version, 10 or "10%". None gives each task the same share again.`},
		{Name: "mirror", Kind: percentKind, Default: "0",
			Doc: `Percentage of requests to copy to the new version, 10 or "10%". Requires new = 0.`},
		{Name: "methods", Kind: list(methodKind), Default: "[]",
			Doc: `HTTP methods to mirror, such as ["GET", "POST"]; [] means the safe methods: GET, HEAD, OPTIONS and ` +
				"TRACE."},
		{Name: "trial", Kind: boolKind, Default: "False",
			Doc: "Keep the tasks that r.replace replaces start-first running, until a call without trial. With " +
				"new = 0, nothing at all reaches the new version, not even other services."},
	},
	Example: `r.traffic(new = 10)`,
}, func(_ *Replay, c *call) *api.Op {
	o := &api.Op{Kind: api.OpTraffic, Count: int32(c.int("new")), Mirror: int32(c.int("mirror"))}
	o.Methods = c.strings("methods")
	if !c.has("new") {
		o.Count = api.EvenShare
	}
	if get[bool](c, "trial") {
		o.Text = api.Trial
	}
	if c.bad {
		return o
	}
	switch {
	case o.Text == api.Trial && o.Mirror > 0:
		c.errorf("mirror", "mirror can't apply in a trial, which sends nothing to a version without traffic")
	case o.Count != 0 && o.Mirror > 0:
		c.errorf("mirror", "mirror needs new = 0: a version that gets requests itself needs no copies")
	case len(o.Methods) > 0 && o.Mirror == 0:
		c.errorf("methods", "methods selects the requests to copy, but mirror is 0")
	}
	return o
})

var watchOp = op(&Func{
	Name: "r.watch",
	Doc: "Counts the requests to both versions every second, and fails as soon as the new one is clearly worse, or " +
		"fails nearly everything while nothing shows that the old one did too.\n" +
		"A request fails if its status is 500 or higher, no task accepts it, it hangs for 10s, or its client gives " +
		"up after a second or more. Long polls don't count if the old version has them too. If r.traffic splits the " +
		"requests and clients aren't sticky, about one watch in 1,000 at most takes an equal version for worse. " +
		"Without requests the watch passes, and .reason says that the version is untested. While a count leaves " +
		"doubts, it takes up to 30s longer.\n" +
		"Once the new version has all traffic, it is compared with the old version's last requests. If it looks " +
		"worse and the strategy has split the traffic before, the old tasks get half of it again for up to 30s, " +
		"which tells a bad version from a burst or an outage. After that, it is watched for at least 30s more. " +
		"The result's .requests is how many both versions got.",
	Params: []Param{
		{Name: "duration", Kind: durationKind, Position: true, Doc: `How long to watch; "0s" does nothing.`},
		{Name: "error_rate", Kind: marginKind, Default: "0.01",
			Doc: "Allowed increase in the fraction of failed requests: 0.01 allows a rise from 2% to 3%."},
		{Name: "enough", Kind: intKind(1, 1<<31-1), Default: "None",
			Doc: "Finish early once the new version has had this many requests, and does no worse, or as soon as it " +
				"serves while the old version fails most requests."},
	},
	Example: `if not r.watch("1m", enough = 100).ok: ...`,
}, func(_ *Replay, c *call) *api.Op {
	if c.duration("duration").AsDuration() == 0 {
		return nil
	}
	return &api.Op{
		Kind: api.OpWatch, Duration: c.duration("duration"), Count: int32(c.int("enough")), Probe: c.countProbe(),
	}
})

// countProbe returns the probe of an op that watches requests, with its error_rate.
func (c *call) countProbe() *api.Probe {
	margins := map[string]float64{api.TrafficErrorRate: get[float64](c, "error_rate")}
	return &api.Probe{Type: api.ProbeCount, Margins: margins}
}

var visitOp = op(&Func{
	Name: "r.visit",
	Doc: "Sends a GET request for the path of each route to one task, and for / on its other ports that speak HTTP.\n" +
		"It fails on a server error or a hang, and the new version gets several attempts. Only the paths that both " +
		"versions have are requested. The result's .requests is 0 if there was no such path, or no task to ask.",
	Params: []Param{
		{Name: "version", Kind: choice(api.VisitOld, api.VisitNew), Position: true, Doc: "Which version to ask."},
	},
	Example: `if r.visit("old").ok and not r.visit("new").ok: ...`,
}, func(p *Replay, c *call) *api.Op {
	if to := p.rollout.To; len(api.ServedPorts(to.GetPorts(), to.GetRoutes())) == 0 {
		return nil
	}
	return &api.Op{Kind: api.OpVisit, Text: c.str("version")}
})
