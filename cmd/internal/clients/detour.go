package clients

import (
	"crypto/tls"
	"net/http"
	"slices"
	"sync"

	"orch/engine/api"
	"orch/engine/membership/enginepool"
)

// detour is an http.RoundTripper for the engines of a context. If one responds that it is cut off from the leader, and
// so has changed nothing (api.CutOffHeader), the request and those after it go to another one. It may be used
// concurrently.
type detour struct {
	engines *knownEngines
	config  *tls.Config
	all     *http.Client // connects to any engine

	mu      sync.Mutex
	current *http.Client // all, or a client that leaves out the engines that were cut off
}

func newDetour(engines *knownEngines, config *tls.Config) *detour {
	all := enginepool.New(engines.addresses, config)
	return &detour{engines: engines, config: config, all: all, current: all}
}

// RoundTrip implements http.RoundTripper. It asks each engine at most once.
func (d *detour) RoundTrip(r *http.Request) (*http.Response, error) {
	pool := d.pool()
	var cutOff []string // node ids
	for {
		response, err := pool.Transport.RoundTrip(r)
		if err != nil {
			// The engines that were left out may be the only ones that still run. A caller that has given up says
			// nothing about that.
			if r.Context().Err() == nil {
				d.replace(pool, d.all)
			}
			return nil, err
		}
		id := response.Header.Get(api.CutOffHeader)
		if id == "" {
			return response, nil
		}
		if r.GetBody == nil {
			return response, nil // a stream of requests can't be sent again
		}
		if slices.Contains(cutOff, id) {
			return response, nil // it also answers at an address that the context has for another engine
		}
		cutOff = append(cutOff, id)
		others := d.addressesExcept(cutOff)
		// If this machine reaches no other engine, this response says more than a failed connection would.
		if enginepool.Try(r.Context(), others, d.config) != nil {
			return response, nil
		}
		response.Body.Close()
		r = r.Clone(r.Context())
		if r.Body, err = r.GetBody(); err != nil {
			return nil, err
		}
		pool = d.replace(pool, enginepool.New(others, d.config))
	}
}

// addressesExcept returns a function that lists the addresses of all engines but some, given by their node ids.
func (d *detour) addressesExcept(ids []string) func() []string {
	return func() (addresses []string) {
		for _, e := range d.engines.peers() {
			if !slices.Contains(ids, e.NodeId) {
				addresses = append(addresses, e.Address)
			}
		}
		return addresses
	}
}

func (d *detour) pool() *http.Client {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.current
}

// replace makes next the pool for further requests, unless a concurrent request has already replaced old. It returns
// next.
func (d *detour) replace(old, next *http.Client) *http.Client {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current == old {
		d.current = next
	}
	return next
}

// CloseIdleConnections closes the connections that further requests would use. http.Client calls it.
func (d *detour) CloseIdleConnections() {
	d.all.CloseIdleConnections()
	d.pool().CloseIdleConnections()
}
