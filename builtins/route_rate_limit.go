package builtins

import (
	"cmp"
	"math"

	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/engine/spec"
)

var rateLimitFunc = &Func{
	Name: "rate_limit",
	Doc: "Limits how many requests each client may send to a route.\n" +
		"A client is an IPv4 address or an IPv6 /64 network. Each node counts separately. Requests over the limit " +
		"receive status 429 with Retry-After.",
	Returns: "rate_limit",
	Params: []Param{
		{Name: "requests", Kind: intKind(1, math.MaxInt32), Position: true,
			Doc: "Average number of requests that a client may send in the time `per`."},
		{Name: "per", Kind: durationKind, Position: true, Default: `"1s"`, Doc: "The time that `requests` refers to."},
		{Name: "burst", Kind: intKind(1, math.MaxInt32), Default: "None",
			Doc: "How many requests a client may send at once after a pause; None means `requests`."},
	},
	Elsewhere: map[string]string{
		"average": "it is called requests here",
		"period":  "it is called per here",
	},
	Example: `rate_limit(100, per = "1m", burst = 20)`,
	build: func(c *call) (starlark.Value, error) {
		l := &api.RateLimit{
			Requests: uint32(c.int("requests")), Per: c.duration("per"),
			Burst: uint32(cmp.Or(c.int("burst"), c.int("requests"))),
		}
		c.optionProblem(spec.RateLimitProblem(l))
		return c.newValue("rate_limit", "", l, nil), nil
	},
}
