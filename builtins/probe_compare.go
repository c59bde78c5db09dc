package builtins

import (
	"go.starlark.net/starlark"

	"orch/engine/api"
)

// marginKind reads how much worse a version may be.
var marginKind = Kind{Name: "number", Stub: "float", read: func(v starlark.Value) (any, error) {
	if f, ok := starlark.AsFloat(v); ok && f >= 0 && f <= 1000 {
		return f, nil
	}
	return nil, wrong("a number from 0 to 1000", v)
}}

func percentileParam(name string) Param {
	return Param{Name: name, Kind: marginKind, Default: "None",
		Doc: "Allowed relative increase in this latency percentile: 0.25 allows 25% more."}
}

var compareMetrics = []string{api.TrafficErrorRate, api.TrafficP50, api.TrafficP90, api.TrafficP99}

var compareFunc = probeFunc(&Func{
	Name: "probe.compare",
	Doc: "Compares the new version's traffic with the old version's, and passes unless it is worse.\n" +
		"The cluster's own ingress counts both over the same period; see probe.traffic. A metric is worse if the new " +
		"version's entire 99% confidence interval lies above the old version's interval plus the margin, which " +
		"happens by chance less than once in 100 times. The error rate uses Wilson intervals, and latencies use " +
		"intervals between order statistics. The probe fails if there is too little traffic. Latencies are counted " +
		"in buckets that are 19% apart, so smaller differences aren't detected.",
	Params: []Param{
		{Name: "error_rate", Kind: marginKind, Default: "None",
			Doc: "Allowed increase in the fraction of failed requests: 0.01 allows a rise from 2% to 3%."},
		percentileParam("p50"), percentileParam("p90"), percentileParam("p99"),
		windowParam(`"1m"`),
		{Name: "least", Kind: intKind(1, 1<<31-1), Default: "100",
			Doc: "Minimum number of requests to each version; p99 needs 657."},
		timeoutParam(`"5s"`),
	},
	Example: `r.analyze(probe.compare(error_rate = 0.01, p90 = 0.25), interval = "1m", count = 5)`,
}, func(c *call, p *api.Probe) {
	p.Least, p.Margins = uint32(c.int("least")), map[string]float64{}
	c.setWindow(p)
	for _, metric := range compareMetrics {
		if c.has(metric) {
			p.Margins[metric] = get[float64](c, metric)
		}
	}
	if len(p.Margins) == 0 && !c.bad {
		c.errorf("", "set at least one of error_rate, p50, p90 and p99 to compare")
	}
})
