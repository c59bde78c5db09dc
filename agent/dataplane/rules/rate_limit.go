package rules

import (
	"maps"
	"net/http"
	"time"
	"weak"

	"orch/engine/api"
	"orch/internal/ratelimit"
)

// limiter is the rate limit of a rule. It is safe for concurrent use.
type limiter struct {
	interval time.Duration // in which a client gains one token
	burst    int
	clients  *ratelimit.Limiter
}

func newLimiter(l *api.RateLimit, now time.Time) *limiter {
	interval := l.Per.AsDuration() / time.Duration(max(1, l.Requests))
	burst := int(l.Burst)
	return &limiter{interval, burst, ratelimit.New(interval, burst, now)}
}

// refusal counts a request, and returns the answer to it if the client is over its limit.
func (l *limiter) refusal(client string, now time.Time) *Answer {
	wait := l.clients.Take(client, now)
	if wait == 0 {
		return nil
	}
	return &Answer{
		Status: http.StatusTooManyRequests, Text: "too many requests",
		Fields: []string{"Retry-After: " + ratelimit.RetryAfter(wait)},
	}
}

// Limiters holds the buckets of a node's rules for as long as a table uses them. The zero value is empty. It is not
// safe for concurrent use.
type Limiters struct {
	all map[limiterKey]weak.Pointer[limiter]
}

type limiterKey struct {
	host, path string
	interval   time.Duration
	burst      int
}

// Share makes the rules of t count together with those of earlier tables and other ports that have the same host name,
// path and limit. It has to be called before t is used.
func (l *Limiters) Share(t *Table) {
	if l.all == nil {
		l.all = map[limiterKey]weak.Pointer[limiter]{}
	}
	maps.DeleteFunc(l.all, func(_ limiterKey, p weak.Pointer[limiter]) bool { return p.Value() == nil })
	for _, of := range t.hosts {
		for _, r := range of {
			if r.limiter == nil {
				continue
			}
			key := limiterKey{r.Host, r.Path, r.limiter.interval, r.limiter.burst}
			if known := l.all[key].Value(); known != nil {
				r.limiter = known
			}
			l.all[key] = weak.Make(r.limiter)
		}
	}
}
