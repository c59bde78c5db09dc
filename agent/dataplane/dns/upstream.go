package dns

import (
	"cmp"
	"context"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/singleflight"
)

const (
	// queryTimeout is how long a resolver has to answer.
	queryTimeout = 2 * time.Second
	// maxCacheTime is how long at most an answer is cached, and maxCached how many are.
	maxCacheTime = time.Minute
	maxCached    = 4096
	// failureCacheTime is how long a failure is cached (RFC 9520).
	failureCacheTime = time.Second
	// avoidFor is how long a resolver that did not answer is tried last.
	avoidFor = 10 * time.Second
	// maxPending is how many questions may wait for resolvers; others fail at once.
	maxPending = 4096
)

// upstream forwards questions to resolvers and caches their answers. Clients
// that ask the same question wait for one answer.
type upstream struct {
	exchange func(ctx context.Context, q *dns.Msg, server string) *dns.Msg // nil: exchange
	inFlight singleflight.Group                                            // by question
	pending  atomic.Int32
	fixed    []string // IP addresses of the resolvers; nil: those of the host

	mu      sync.Mutex
	modTime time.Time // of resolv.conf when it was read
	servers []string
	avoided map[string]time.Time // servers that did not answer, and until when they are tried last
	cache   map[dns.Question]cacheEntry
	// lastAnswered is the latest question that a resolver has answered, and isSuspect is set if one has failed since.
	lastAnswered dns.Question
	isSuspect    bool
}

type cacheEntry struct {
	message *dns.Msg
	since   time.Time
	until   time.Time
}

// ask returns the answer to a question, from the cache or a resolver.
func (u *upstream) ask(ctx context.Context, q *dns.Msg, file string) *dns.Msg {
	key := q.Question[0]
	key.Name = strings.ToLower(key.Name)
	a, age := u.cached(key)
	if a == nil {
		defer u.pending.Add(-1)
		if u.pending.Add(1) > maxPending {
			return failure(q, dns.RcodeServerFailure)
		}
		found, _, _ := u.inFlight.Do(key.String(), func() (any, error) { return u.find(ctx, key, q, file), nil })
		a = found.(*dns.Msg)
	}
	a = a.Copy() // other clients get the same message
	a.Id = q.Id
	a.Question = q.Question
	reduceTTLs(a, age)
	return a
}

// reduceTTLs subtracts the time that an answer has spent in the cache, so that clients don't keep it past its expiry.
func reduceTTLs(a *dns.Msg, age time.Duration) {
	seconds := uint32(age / time.Second)
	for _, section := range [][]dns.RR{a.Answer, a.Ns, a.Extra} {
		for _, rr := range section {
			header := rr.Header()
			if header.Rrtype == dns.TypeOPT { // its TTL field holds flags (RFC 6891)
				continue
			}
			header.Ttl -= min(seconds, header.Ttl) // an additional record may expire before the answer
		}
	}
}

// cached returns the cached answer and its age, or nil.
func (u *upstream) cached(key dns.Question) (*dns.Msg, time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if k, ok := u.cache[key]; ok && time.Now().Before(k.until) {
		return k.message, time.Since(k.since)
	}
	return nil, 0
}

// find asks one resolver after the other, until one answers.
func (u *upstream) find(ctx context.Context, key dns.Question, q *dns.Msg, file string) *dns.Msg {
	ask := u.exchange
	if ask == nil {
		ask = exchange
	}
	for _, server := range u.serversInOrder(file) {
		a := ask(ctx, q, server)
		if a == nil && ctx.Err() == nil {
			u.avoid(server)
		}
		if a == nil || a.Rcode == dns.RcodeServerFailure {
			continue
		}
		u.cacheResponse(key, a)
		u.noteAnswer(key)
		return a
	}
	a := failure(q, dns.RcodeServerFailure)
	if ctx.Err() == nil {
		u.put(key, a, failureCacheTime)
		u.noteFailure()
	}
	return a
}

// avoid makes a resolver that didn't respond the last one to be tried, for a while.
func (u *upstream) avoid(server string) {
	u.mu.Lock()
	if u.avoided == nil {
		u.avoided = map[string]time.Time{}
	}
	u.avoided[server] = time.Now().Add(avoidFor)
	u.mu.Unlock()
}

// serversInOrder returns the resolvers, with those that recently did not answer last.
func (u *upstream) serversInOrder(file string) []string {
	u.mu.Lock()
	defer u.mu.Unlock()
	now := time.Now()
	var good, bad []string
	for _, s := range u.read(file) {
		if now.Before(u.avoided[s]) {
			bad = append(bad, s)
		} else {
			good = append(good, s)
		}
	}
	return append(good, bad...)
}

// exchange returns a resolver's answer, or nil. It asks by TCP if UDP truncates the answer.
func exchange(ctx context.Context, q *dns.Msg, server string) *dns.Msg {
	for _, network := range []string{"udp", "tcp"} {
		ctx, cancel := context.WithTimeout(ctx, queryTimeout)
		c := dns.Client{Net: network, UDPSize: dns.DefaultMsgSize, Timeout: queryTimeout}
		a, _, err := c.ExchangeContext(ctx, q.Copy(), server)
		cancel()
		if err != nil {
			return nil
		}
		if !a.Truncated {
			return a
		}
	}
	return nil
}

// cacheResponse caches an answer for the shortest TTL of its records.
func (u *upstream) cacheResponse(key dns.Question, a *dns.Msg) {
	least := maxCacheTime
	for _, rr := range slices.Concat(a.Answer, a.Ns) {
		least = min(least, time.Duration(rr.Header().Ttl)*time.Second)
	}
	isDefinite := a.Rcode == dns.RcodeSuccess || a.Rcode == dns.RcodeNameError
	hasTTL := len(a.Answer)+len(a.Ns) > 0 && least > 0
	if !isDefinite || !hasTTL {
		return
	}
	u.put(key, a, least)
}

func (u *upstream) put(key dns.Question, a *dns.Msg, keep time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.cache == nil || len(u.cache) >= maxCached { // entries are short-lived, so a full cache simply starts over
		u.cache = map[dns.Question]cacheEntry{}
	}
	now := time.Now()
	u.cache[key] = cacheEntry{message: a, since: now, until: now.Add(keep)}
}

// read returns the resolvers, and reads their file again if it has changed; u.mu is held.
func (u *upstream) read(file string) []string {
	if u.fixed != nil {
		return withPort(u.fixed, port)
	}
	file = cmp.Or(file, "/etc/resolv.conf")
	info, err := os.Stat(file)
	if err != nil || info.ModTime().Equal(u.modTime) {
		return u.servers
	}
	config, err := dns.ClientConfigFromFile(file)
	if err != nil {
		return u.servers
	}
	u.modTime = info.ModTime()
	u.servers = withPort(config.Servers, config.Port)
	return u.servers
}

func withPort(hosts []string, port string) (all []string) {
	for _, host := range hosts {
		all = append(all, net.JoinHostPort(host, port))
	}
	return all
}
