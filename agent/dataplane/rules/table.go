// Package rules finds the rule for a request to a port that several services share, and decides
// whether tasks get the request. It knows neither connections nor tasks.
package rules

import (
	"bytes"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
)

// Table holds the rules of a port. It is immutable.
type Table struct {
	hosts map[string][]*Rule // by host name, the longest path first; wildcards without their "*"
	// ByName reports whether the host name that a TLS handshake is for makes a difference: a task may terminate the
	// connection, or clients be asked for a certificate.
	ByName bool
}

// Rule is an api.Rule, prepared for requests. It is safe for concurrent use.
type Rule struct {
	*api.Rule
	Index   int    // in the list that the table was made of
	Name    string // in header fields; the same on all nodes and ports
	Service string // id
	MaxBody int64  // the lowest limit, including the stricter rules; 0: none

	path     string   // without a slash at the end
	segments [][]byte // of path
	allow    Networks
	login    *login       // nil: everybody may send requests
	clients  *authorities // nil: clients need no certificate
	limiter  *limiter     // nil: no rate limit
	// The header fields to remove, in lower case, and the lines to add instead.
	requests, responses Fields

	maintenance *maintenance // nil: off
	stricter    []*Rule      // that a request has to pass, too; see with
}

// New returns the table of the rules of these routes.
func New(all []*api.Route) *Table {
	t := &Table{hosts: map[string][]*Rule{}}
	for i, route := range all {
		spec := route.Rule
		r := &Rule{
			Rule: spec, Index: i, Name: spec.Host + spec.Path, Service: route.Service,
			path: strings.TrimSuffix(spec.Path, "/"), allow: ParseNetworks(spec.Allow), MaxBody: spec.MaxBody,
			requests: fields(requestHeaders(spec), true), responses: fields(spec.Headers, false),
		}
		r.segments = segmentsOf(r.path)
		if len(spec.Users) > 0 {
			r.login = newLogin(spec.Users)
		}
		if spec.RateLimit != nil {
			r.limiter = newLimiter(spec.RateLimit, time.Now())
		}
		r.maintenance = newMaintenance(spec)
		if spec.Certified {
			r.clients = newAuthorities(spec.ClientCas)
		}
		t.ByName = t.ByName || spec.Passthrough || spec.Certified
		host := strings.TrimPrefix(spec.Host, "*")
		t.hosts[host] = append(t.hosts[host], r)
	}
	for _, of := range t.hosts {
		slices.SortStableFunc(of, func(a, b *Rule) int { return len(b.path) - len(a.path) })
	}
	return t
}

// Find returns the rule for a request: the one with the longest path of those for exactly its host
// name, or else of those for a wildcard. host may have a port, target is the path with the query.
// Find returns nil if no rule takes the request.
func (t *Table) Find(host, target []byte) *Rule {
	r, _ := t.Choose(host, target)
	return r
}

// Choose is Find that also reports whether a task may read the path as one that the rule has no say over. No task may
// get such a request.
func (t *Table) Choose(host, target []byte) (r *Rule, ambiguous bool) {
	var lower [255]byte
	exact, wildcard := t.named(hostname(lower[:0], host))
	where := clean(target)
	if r = longest(exact, where); r == nil {
		if r = longest(wildcard, where); r != nil && r.Passthrough && len(exact) > 0 {
			r = nil
		}
	}
	ambiguous = isAmbiguous(r, exact, wildcard, target, func(stricter *Rule) bool {
		can := r.canApply(stricter)
		if can {
			r = r.with(stricter)
		}
		return can
	})
	return r, ambiguous
}

// Passthrough returns the rule by which tasks terminate the TLS connections for a host name, or nil.
func (t *Table) Passthrough(host string) *Rule {
	exact, wildcard := t.of(host)
	if len(exact) == 0 {
		exact = wildcard
	}
	if len(exact) > 0 && exact[0].Passthrough {
		return exact[0]
	}
	return nil
}

// of returns the rules for exactly a host name, and those for its wildcard.
func (t *Table) of(host string) (exact, wildcard []*Rule) {
	var lower [255]byte
	return t.named(hostname(lower[:0], []byte(host)))
}

// named is of for what hostname returns.
func (t *Table) named(name []byte) (exact, wildcard []*Rule) {
	if i := bytes.IndexByte(name, '.'); i >= 0 {
		wildcard = t.hosts[string(name[i:])]
	}
	return t.hosts[string(name)], wildcard
}

func longest(of []*Rule, target []byte) *Rule {
	for _, r := range of {
		n := len(r.path)
		if len(target) >= n && string(target[:n]) == r.path && (len(target) == n || target[n] == '/' || r.Prefix) {
			return r
		}
	}
	return nil
}

// hostname appends a host in lower case, without its port and a dot at the end. It returns nothing
// if the host is too long.
func hostname(to, host []byte) []byte {
	host = bytes.TrimSuffix(withoutPort(host), []byte("."))
	if len(host) > cap(to) {
		return nil
	}
	for _, c := range host {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		to = append(to, c)
	}
	return to
}

// withoutPort returns the value of a Host field without the port.
func withoutPort(host []byte) []byte {
	if i := bytes.LastIndexByte(host, ':'); i >= 0 && bytes.IndexByte(host[i:], ']') < 0 {
		return host[:i]
	}
	return host
}

// clean returns the path that a request asks for, as a task may understand it: "/a/../b" and "/%62"
// are "/b". isAmbiguous considers the other readings.
func clean(target []byte) []byte {
	if i := bytes.IndexAny(target, "?#"); i >= 0 {
		target = target[:i]
	}
	if bytes.IndexByte(target, '%') < 0 && !bytes.Contains(target, []byte("//")) &&
		!bytes.Contains(target, []byte("/.")) && bytes.IndexByte(target, '\\') < 0 {
		return target
	}
	text := string(target)
	if decoded, err := url.PathUnescape(text); err == nil {
		text = decoded
	}
	slash := strings.HasSuffix(text, "/")
	text = path.Clean("/" + strings.ReplaceAll(text, `\`, "/"))
	if slash && text != "/" {
		text += "/"
	}
	return []byte(text)
}

// Strip returns the target that tasks get: without the rule's path, if the rule removes that. ok is
// false if the target spells the path in another way.
func (r *Rule) Strip(target []byte) (stripped []byte, ok bool) {
	if !r.StripPath || r.path == "" {
		return target, true
	}
	rest, ok := bytes.CutPrefix(target, []byte(r.path))
	if !ok {
		return nil, false
	}
	if len(rest) == 0 || rest[0] != '/' {
		rest = append([]byte("/"), rest...)
	}
	return rest, true
}
