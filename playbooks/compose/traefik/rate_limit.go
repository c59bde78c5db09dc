package traefik

import (
	"cmp"
	"strconv"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/spec"
)

// rate is the limit of a rateLimit middleware. The zero value limits nothing.
type rate struct {
	requests, burst int
	per             time.Duration
}

// rateLimit follows New in pkg/middlewares/ratelimiter/rate_limiter.go.
func (im *Project) rateLimit(c *candidate, d *definition, options *setting) {
	intOption := func(key string) int {
		n, err := strconv.ParseInt(cmp.Or(im.fixedValue(options.get(key)), "0"), 10, 32)
		if err != nil {
			c.refuseGuard("the option %s of its middleware %s isn't a number", key, d.name)
		}
		return int(n)
	}
	period := cmp.Or(im.fixedValue(options.get("period")), "0")
	if _, err := strconv.Atoi(period); err == nil { // a number means seconds (traefik/paerser, types/duration.go)
		period += "s"
	}
	per, err := time.ParseDuration(period)
	r := rate{requests: intOption("average"), burst: max(intOption("burst"), 1), per: cmp.Or(per, time.Second)}
	if r.requests <= 0 {
		return // Traefik limits nothing without an average
	}
	_, problem := spec.RateLimitProblem(&api.RateLimit{
		Requests: uint32(r.requests), Burst: uint32(r.burst), Per: durationpb.New(r.per),
	})
	switch {
	case err != nil || problem != "":
		c.refuseGuard("routes can't have the rate of its middleware %s", d.name)
	case intOption("sourcecriterion.ipstrategy.depth") != 0 || c.entry.settings.get("proxyprotocol") != nil:
		c.refuseGuard("its middleware %s counts the addresses that a load balancer reports, which needs "+
			"`orch route settings --trusted-proxy`", d.name)
	case c.rate != rate{} && c.rate != r:
		c.refuseGuard("it has two rate limits, whereas a route has one")
	}
	c.rate = r
	c.note("the rate limit of Traefik's middleware %s applies to each route on each node separately", d.name)
}

func (r rate) call() Value {
	if r == (rate{}) {
		return nil
	}
	return fn("rate_limit", r.requests).with("per", r.per.String()).with("burst", r.burst)
}
