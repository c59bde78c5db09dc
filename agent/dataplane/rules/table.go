// Package rules finds the rule for a request to a port that several services share, and decides
// whether tasks get the request. It knows neither connections nor tasks.
//
// A rule is a route's host name and path with its options. A guard is an option that keeps some requests from the
// tasks, such as a password or a rate limit. An Answer is a response that the node sends in place of a task. The target
// of a request is its path with the query.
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

// maxHostname is the longest name that DNS allows (RFC 1035, section 2.3.4). Names are converted to lower case in an
// array of this size, which stays on the stack.
const maxHostname = 255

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
	// The header fields to remove, and the lines to add instead.
	requests, responses Fields

	maintenance *maintenance // nil: off
	stricter    []*Rule      // that a request has to pass, too; see with
}

// New returns the table of the rules of these routes.
func New(all []*api.Route) *Table {
	t := &Table{hosts: map[string][]*Rule{}}
	for i, route := range all {
		spec := route.Rule
		r := newRule(i, route)
		t.ByName = t.ByName || spec.Passthrough || spec.Certified
		host := strings.TrimPrefix(spec.Host, "*")
		t.hosts[host] = append(t.hosts[host], r)
	}
	for _, of := range t.hosts {
		slices.SortStableFunc(of, func(a, b *Rule) int { return len(b.path) - len(a.path) })
	}
	return t
}

func newRule(index int, route *api.Route) *Rule {
	spec := route.Rule
	r := &Rule{
		Rule:        spec,
		Index:       index,
		Name:        spec.Host + spec.Path,
		Service:     route.Service,
		MaxBody:     spec.MaxBody,
		path:        strings.TrimSuffix(spec.Path, "/"),
		allow:       ParseNetworks(spec.Allow),
		requests:    fields(requestHeaders(spec)),
		responses:   fields(spec.Headers),
		maintenance: newMaintenance(spec),
	}
	r.requests.ofRequest = true
	r.segments = segmentsOf(r.path)
	if len(spec.Users) > 0 {
		r.login = newLogin(spec.Users)
	}
	if spec.RateLimit != nil {
		r.limiter = newLimiter(spec.RateLimit, time.Now())
	}
	if spec.Certified {
		r.clients = newAuthorities(spec.ClientCas)
	}
	return r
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
	var lower [maxHostname]byte
	exact, wildcard := t.rulesForName(hostname(lower[:0], host))
	where := clean(target)
	r = longestMatch(exact, where)
	if r == nil {
		r = longestMatch(wildcard, where)
		if r != nil && r.Passthrough && len(exact) > 0 {
			r = nil // as in Passthrough, a host name with rules of its own is never passed through by a wildcard
		}
	}
	// If "/Admin" matches "/" but may mean the guarded "/admin", the result has the guards of both rules.
	ambiguous = isAmbiguous(r, exact, wildcard, target, func(stricter *Rule) bool {
		if !r.canApply(stricter) {
			return false
		}
		r = r.with(stricter)
		return true
	})
	return r, ambiguous
}

// Passthrough returns the rule by which tasks terminate the TLS connections for a host name, or nil.
func (t *Table) Passthrough(host string) *Rule {
	rules, wildcard := t.rulesFor(host)
	if len(rules) == 0 {
		rules = wildcard
	}
	if len(rules) > 0 && rules[0].Passthrough { // it takes whole connections, so there is no path to choose by
		return rules[0]
	}
	return nil
}

// rulesFor returns the rules for exactly a host name, and those for its wildcard.
func (t *Table) rulesFor(host string) (exact, wildcard []*Rule) {
	var lower [maxHostname]byte
	return t.rulesForName(hostname(lower[:0], []byte(host)))
}

// rulesForName is rulesFor for a name that hostname has normalized.
func (t *Table) rulesForName(name []byte) (exact, wildcard []*Rule) {
	if i := bytes.IndexByte(name, '.'); i >= 0 {
		wildcard = t.hosts[string(name[i:])]
	}
	return t.hosts[string(name)], wildcard
}

// longestMatch returns the first rule that matches a path, or nil. The rules are sorted with the longest path first.
func longestMatch(rules []*Rule, path []byte) *Rule {
	for _, r := range rules {
		n := len(r.path)
		if len(path) < n || string(path[:n]) != r.path {
			continue
		}
		endsSegment := len(path) == n || path[n] == '/'
		if endsSegment || r.Prefix {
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
	isLiteral := bytes.IndexByte(target, '%') < 0 && bytes.IndexByte(target, '\\') < 0
	if isLiteral && !bytes.Contains(target, []byte("//")) && !bytes.Contains(target, []byte("/.")) {
		return target // most paths are clean, and need no copy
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
	if !r.stripsPath() {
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

// IsAsset reports whether a request's target is below the rule's path for assets.
func (r *Rule) IsAsset(target []byte) bool {
	if r.Assets == "" {
		return false
	}
	where, folder := clean(target), strings.TrimSuffix(r.Assets, "/")
	n := len(folder)
	if len(where) < n || string(where[:n]) != folder {
		return false
	}
	return len(where) == n || where[n] == '/'
}

// stripsPath reports whether the rule removes anything from the paths that tasks get.
func (r *Rule) stripsPath() bool { return r.StripPath && r.path != "" }
