package endpoints

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"orch/engine/api"
)

// Nodes may advertise a name, but the kernel takes only addresses. All names are looked up at once and within a
// deadline, so that a resolver that hangs delays the endpoint table by no more than that.

const (
	// resolveTimeout is how long one lookup of all names may take.
	resolveTimeout = time.Second
	// An answer holds for resolvedFor; a resolver that gave none is asked again after failedFor.
	resolvedFor = time.Minute
	failedFor   = 5 * time.Second
)

// hosts caches the addresses of nodes' names. It is not safe for concurrent use; the zero value is ready.
type hosts struct {
	lookup func(ctx context.Context, network, host string) ([]netip.Addr, error) // nil: the host's resolver
	known  map[string]resolved
}

type resolved struct {
	address string
	until   time.Time // the name isn't looked up again before
	failed  bool      // the last lookup failed; address is from an earlier one
}

// resolve replaces names by addresses, and removes neighbours without one. It returns the names that could not be
// looked up; their last known addresses are used.
func (h *hosts) resolve(ctx context.Context, o *api.Overlay) (failed []string) {
	var names []string
	replaceHosts(o, func(host string) string {
		if _, err := netip.ParseAddr(host); err != nil && host != "" && !slices.Contains(names, host) {
			names = append(names, host)
		}
		return host
	})
	if len(names) == 0 {
		return nil
	}
	failed = h.refresh(ctx, names)
	replaceHosts(o, func(host string) string {
		if slices.Contains(names, host) {
			return h.known[host].address
		}
		return host
	})
	for _, n := range o.Networks {
		n.Neighbours = slices.DeleteFunc(n.Neighbours, func(n *api.Neighbour) bool { return n.Host == "" })
	}
	return failed
}

// replaceHosts replaces every host in o by the result of by.
func replaceHosts(o *api.Overlay, by func(host string) string) {
	o.HostAddress = by(o.HostAddress)
	for _, n := range o.Networks {
		for _, neighbour := range n.Neighbours {
			neighbour.Host = by(neighbour.Host)
		}
	}
	for _, p := range o.Peers {
		if host, port, err := net.SplitHostPort(p.Endpoint); err == nil {
			p.Endpoint = by(host)
			if p.Endpoint != "" {
				p.Endpoint = net.JoinHostPort(p.Endpoint, port)
			}
		}
	}
}

// refresh looks up the names whose addresses are unknown or expired, and returns those that failed.
func (h *hosts) refresh(ctx context.Context, names []string) (failed []string) {
	lookup := h.lookup
	if lookup == nil {
		lookup = net.DefaultResolver.LookupNetIP
	}
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	now := time.Now()
	found := make([]resolved, len(names))
	var work sync.WaitGroup
	for i, name := range names {
		found[i] = h.known[name]
		if now.Before(found[i].until) {
			continue
		}
		work.Go(func() {
			all, err := lookup(ctx, "ip4", name)
			if err != nil || len(all) == 0 {
				found[i].until, found[i].failed = time.Now().Add(failedFor), true
				return
			}
			same := slices.MinFunc(all, netip.Addr.Compare) // resolvers return them in any order
			found[i] = resolved{address: same.Unmap().String(), until: now.Add(resolvedFor)}
		})
	}
	work.Wait()
	h.known = map[string]resolved{}
	for i, name := range names {
		h.known[name] = found[i]
		if found[i].failed {
			failed = append(failed, name)
		}
	}
	return failed
}
