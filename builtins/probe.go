package builtins

import (
	"math"
	"net/url"
	"strings"
	"time"

	"go.starlark.net/starlark"

	"orch/engine/api"
)

var numberKind = Kind{Name: "number", Stub: "float", read: func(v starlark.Value) (any, error) {
	if f, ok := starlark.AsFloat(v); ok && !math.IsNaN(f) && !math.IsInf(f, 0) {
		return f, nil
	}
	return nil, wrong("a number", v)
}}

// webKind reads absolute http and https URLs; a service's .url() may stand
// where the address does.
var webKind = Kind{Name: "url", Stub: "str", read: func(v starlark.Value) (any, error) {
	text, err := textKind.read(v)
	if err != nil {
		return nil, err
	}
	if !isWebURL(api.ReadableUrls(text.(string))) {
		return nil, wrongHint(`a URL such as "http://prometheus:9090"`, v,
			"it starts with http:// or https://, or with a service's .url(port)")
	}
	return text, nil
}}

func isWebURL(text string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return false
	}
	return u.Scheme == "http" || u.Scheme == "https"
}

func timeoutParam(def string) Param {
	return Param{Name: "timeout", Kind: durationKind, Default: def,
		Doc: "Time limit for the response. The probe fails if it takes longer."}
}

// bounds are the parameters of probes that judge a number.
var bounds = []Param{
	{Name: "below", Kind: numberKind, Default: "None",
		Doc: "Pass if the value is less than this. Rollouts and alerts need below or above; s.value() doesn't."},
	{Name: "above", Kind: numberKind, Default: "None",
		Doc: "Pass if the value is greater than this. If below is also set, both must hold."},
	timeoutParam(`"5s"`),
}

// probeFunc completes f, a function of the module probe; fill sets what is its own.
func probeFunc(f *Func, fill func(*call, *api.Probe)) *Func {
	f.Returns = "probe"
	f.build = func(c *call) (starlark.Value, error) {
		name := strings.TrimPrefix(f.Name, "probe.")
		p := &api.Probe{Type: name, Timeout: c.duration("timeout"), Origin: c.origin()}
		if p.Timeout.AsDuration() == 0 {
			c.errorf("timeout", "timeout must be more than 0s")
		}
		fill(c, p)
		return c.newValue("probe", name, p, nil), nil
	}
	return f
}

func (c *call) setBounds(p *api.Probe) {
	if c.has("below") {
		p.Below = new(get[float64](c, "below"))
	}
	if c.has("above") {
		p.Above = new(get[float64](c, "above"))
	}
	isEmptyRange := p.Below != nil && p.Above != nil && *p.Above >= *p.Below
	if isEmptyRange && !c.bad {
		c.errorf("above", "no number is above %v and below %v", *p.Above, *p.Below)
	}
}

// passFailProbe returns the probe of a parameter that needs one to pass or fail. Only s.value takes one without bounds.
func (c *call) passFailProbe(param string) *api.Probe {
	v := get[*Value](c, param)
	if v == nil {
		return nil
	}
	p := v.spec.(*api.Probe)
	_, takesBounds := v.fn.index["below"]
	hasBounds := p.Below != nil || p.Above != nil
	if takesBounds && !hasBounds && !v.bad {
		c.errorf(param, "%s (%s) has no bounds: set below or above to define which values pass", v.fn.Name, v.at)
	}
	return p
}

var probeFuncs = []*Func{
	probeFunc(&Func{
		Name: "probe.http",
		Doc:  "Passes if an HTTP GET returns the expected status.",
		Params: []Param{
			{Name: "url", Kind: webKind, Position: true, Doc: "URL to GET; it may start with a service's .url(port)."},
			{Name: "status", Kind: intKind(100, 599), Default: "200", Doc: "Expected status code."},
			timeoutParam(`"5s"`),
		},
		Example: `r.check(probe.http(web.url(80) + "/ready"))`,
	}, func(c *call, p *api.Probe) {
		p.Url, p.Status = c.str("url"), uint32(c.int("status"))
	}),
	probeFunc(&Func{
		Name: "probe.metric",
		Doc: "Queries Prometheus, and passes if the result is within the bounds.\n" +
			"The probe fails if the query returns no result.",
		Params: append([]Param{
			{Name: "prometheus_url", Kind: webKind, Position: true, Doc: "URL of the Prometheus server."},
			{Name: "query", Kind: textKind, Position: true, Doc: "PromQL query that returns one number."},
		}, bounds...),
		Example: `r.analyze(probe.metric("http://prometheus:9090", "rate(errors[1m])", below = 0.01))`,
	}, func(c *call, p *api.Probe) {
		p.Url, p.Query = c.str("prometheus_url"), c.query()
		c.setBounds(p)
	}),
	probeFunc(&Func{
		Name: "probe.influx",
		Doc: "Queries InfluxDB, and passes if the result is within the bounds.\n" +
			"The probe fails if the query returns no result.",
		Params: append([]Param{
			{Name: "url", Kind: webKind, Position: true, Doc: "URL of the InfluxDB server."},
			{Name: "db", Kind: textKind, Position: true, Doc: "Name of the database."},
			{Name: "query", Kind: textKind, Position: true, Doc: "InfluxQL query that returns one number."},
		}, bounds...),
		Example: `r.analyze(probe.influx(influxdb.url(8086), "telegraf", "SELECT last(idle) FROM cpu", above = 20))`,
	}, func(c *call, p *api.Probe) {
		p.Url = c.str("url")
		p.Db = c.str("db")
		p.Query = c.query()
		if c.has("db") && p.Db == "" {
			c.errorf("db", "db is empty")
		}
		c.setBounds(p)
	}),
	probeFunc(&Func{
		Name: "probe.exec",
		Doc:  "Passes if a command in a task of the new version exits with code 0.",
		Params: []Param{
			{Name: "command", Kind: argvKind, Position: true, Doc: "Program and arguments; no shell."},
			timeoutParam(`"10s"`),
		},
		Example: `r.check(probe.exec(["/app", "selftest"]))`,
	}, func(c *call, p *api.Probe) {
		p.Command = c.strings("command")
		if c.has("command") && len(p.Command) == 0 {
			c.errorf("command", "command is empty")
		}
	}),
	probeFunc(&Func{
		Name: "probe.traffic",
		Doc: "Checks the new version's traffic, as counted by the cluster's own ingress.\n" +
			`It covers published ports, and counts requests for protocol "http" and connections for "tcp". The probe ` +
			"fails if there is too little traffic. Nodes that are down aren't asked. The probe also fails if a node " +
			"that is still up doesn't answer, because that node may have had all the traffic.",
		Params: append([]Param{
			{Name: "metric", Kind: choice("error_rate", "requests", "p50", "p90", "p99"), Position: true,
				Doc: "error_rate: the fraction of requests, from 0 to 1, that got a status of 500 or higher or that " +
					"no task accepted. requests: the number of requests. p50, p90, p99: a percentile of the time in " +
					"seconds until the response started (for tcp, until a task accepted the connection), " +
					"overestimated by at most 19%."},
			windowParam(`"30s"`),
			{Name: "least", Kind: intKind(1, 1<<31-1), Default: "1",
				Doc: "Minimum number of requests that the probe needs."},
			{Name: "version", Kind: choice("new", "old"), Default: `"new"`,
				Doc: "Which version to check: the one being rolled out, or the previous one."},
		}, bounds...),
		Example: `r.analyze(probe.traffic("error_rate", below = 0.01), interval = "10s", count = 6)`,
	}, func(c *call, p *api.Probe) {
		p.Query = c.str("metric")
		p.Least = uint32(c.int("least"))
		p.Stable = c.str("version") == "old"
		c.setWindow(p)
		c.setBounds(p)
	}),
	compareFunc,
}

func windowParam(def string) Param {
	return Param{Name: "window", Kind: durationKind, Default: def, Doc: "How far to look back, from 5s to 5m."}
}

func (c *call) setWindow(p *api.Probe) {
	if d := c.duration("window"); d != nil {
		p.Window = d
		if w := d.AsDuration(); w < 5*time.Second || w > 5*time.Minute {
			c.errorf("window", "window must be from 5s to 5m")
		}
	}
}

func (c *call) query() string {
	q := c.str("query")
	if c.has("query") && q == "" {
		c.errorf("query", "query is empty")
	}
	return q
}
