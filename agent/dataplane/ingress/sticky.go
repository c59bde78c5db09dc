package ingress

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
)

// affinity keeps the clients of a rule on their tasks. It is immutable.
//
// A cookie's value is "VERSION.TASK", each a hash that depends on nothing but the service and that name. So all nodes
// agree on it without a shared key, and it still names a version when its task is gone. It needs no signature, as it
// only chooses among tasks that the client could have been sent to anyway.
type affinity struct {
	cookie        string
	plain, secure string            // the cookie's attributes, by the client's scheme
	values        map[string]string // of the cookie, by task
	tasks         map[string]string // by value
	versions      map[string]string // by their part of a value
}

// affinityOf returns the affinity of a route's clients, or nil if they have none.
func affinityOf(r *api.Route) *affinity {
	spec := r.Rule.GetSticky()
	if spec == nil {
		return nil
	}
	hash := func(name string) string {
		sum := sha256.Sum256([]byte(r.Service + "\x00" + name))
		return hex.EncodeToString(sum[:8])
	}
	a := &affinity{
		cookie: cmp.Or(spec.Cookie, "orch_"+hash("")[:8]),
		values: map[string]string{}, tasks: map[string]string{}, versions: map[string]string{},
	}
	common := "; Path=/; HttpOnly" // a service's routes for several paths share the cookie
	if spec.MaxAge != nil {
		common += "; Max-Age=" + strconv.FormatInt(spec.MaxAge.Seconds, 10)
	}
	switch spec.SameSite {
	case api.SameSiteNone: // browsers reject it without Secure (draft-ietf-httpbis-rfc6265bis, "Storage Model")
		a.plain = common
		a.secure = common + "; SameSite=None; Secure"
	case api.SameSiteStrict:
		a.plain = common + "; SameSite=Strict"
		a.secure = a.plain + "; Secure"
	default:
		a.plain = common + "; SameSite=Lax"
		a.secure = a.plain + "; Secure"
	}
	for _, t := range r.Targets {
		version := hash(t.Version)
		value := version + "." + hash(t.TaskId)
		a.values[t.TaskId] = value
		a.tasks[value] = t.TaskId
		a.versions[version] = t.Version
	}
	return a
}

// preference is the task and the version that a client's cookie names, as far as they are in rotation.
type preference struct {
	task, version string
	exists        bool // a cookie names a version in rotation
}

// cookied is an attempt that has a client's cookies.
type cookied interface {
	// cookies returns the values of the request's Cookie fields.
	cookies() []string
}

func (c *call) cookies() []string     { return c.request.Header["Cookie"] }
func (x *exchange) cookies() []string { return x.request.Values("Cookie") }

// preference returns what a request's cookies ask for. Of several with the name, one for a task in rotation counts.
func (a *affinity) preference(request any) (p preference) {
	c, ok := request.(cookied)
	if !ok {
		return p
	}
	for _, field := range c.cookies() {
		for pair := range strings.SplitSeq(field, ";") {
			name, value, _ := strings.Cut(strings.TrimSpace(pair), "=")
			hash, _, _ := strings.Cut(value, ".")
			if version, ok := a.versions[hash]; ok && name == a.cookie {
				p = preference{task: a.tasks[value], version: version, exists: true}
				if p.task != "" {
					return p
				}
			}
		}
	}
	return p
}

// setCookie returns the value of Set-Cookie for a task's response. It returns "" if the client has that cookie, or if
// the task has left the rotation since.
func (a *affinity) setCookie(request cookied, task, scheme string) string {
	value, ok := a.values[task]
	switch {
	case !ok || a.preference(request).task == task:
		return ""
	case scheme == "https":
		return a.cookie + "=" + value + a.secure
	}
	return a.cookie + "=" + value + a.plain
}

// pickSticky reserves the task that a request's cookie names, or else another one of that version. It returns nil if
// the request is to be balanced like any other. It takes no turn, so only new clients are split between versions.
func (b *backend) pickSticky(request attempt, tried tries) (best *api.Target) {
	a := b.affinity.Load()
	if a == nil {
		return nil
	}
	p := a.preference(request)
	if !p.exists {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	// Clients leave a version without a share, unless there is nowhere else to go.
	hasAlternative := slices.ContainsFunc(b.targets, func(t *api.Target) bool { return b.hasShare(t) && !tried.has(t) })
	// A random start spreads the clients of a task that has gone. IntN would panic for 0.
	first := rand.IntN(len(b.targets) + 1)
	for i := range b.targets {
		t := b.targets[(first+i)%len(b.targets)]
		if t.Version != p.version || tried.has(t) {
			continue
		}
		if hasAlternative && !b.hasShare(t) {
			continue
		}
		if t.TaskId == p.task {
			best = t
			break
		}
		if best == nil || b.isBetter(t, best, t.Fresh) {
			best = t
		}
	}
	if best != nil {
		b.counts[best.TaskId]++
	}
	return best
}

// hasShare reports whether a target's version is to get any traffic; b.mu is held.
func (b *backend) hasShare(t *api.Target) bool {
	if !b.steered {
		return true
	}
	if t.Fresh {
		return b.newPercent > 0
	}
	return b.newPercent < 100
}

// stick adds the cookie for the task that responds, if the client needs it. The translator's requests get theirs from
// the HTTP/1 side, as only that knows their task.
func (b *backend) stick(request cookied, response fieldSet, task, scheme string) {
	if a := b.affinity.Load(); a != nil {
		if cookie := a.setCookie(request, task, scheme); cookie != "" {
			response.Add("Set-Cookie", cookie)
		}
	}
}
