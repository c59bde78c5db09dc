package hosts

import (
	"strings"
	"testing"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

// world has the parts of this package's tests as its methods.
type world struct {
	*e2e.World
	found map[string]string // how each host's network was before orch
}

// newWorld returns three hosts whose engines form a cluster.
func newWorld(t *testing.T) *world {
	w := newHosts(t, testhosts.Options{Docker: true})
	w.Form()
	return w
}

// newHosts returns a world without a cluster.
func newHosts(t *testing.T, o testhosts.Options) *world {
	w := &world{World: e2e.NewHosts(t, o), found: map[string]string{}}
	for _, h := range w.Hosts {
		w.found[h.Name] = w.networkOf(h)
	}
	return w
}

// newDockerHosts returns a world without a cluster, for a test that needs fewer than three hosts.
func newDockerHosts(t *testing.T, count int) *world {
	return &world{World: e2e.StartHosts(t, count, testhosts.Options{Docker: true})}
}

// on returns the world for a subtest.
func (w *world) on(t *testing.T) *world { return &world{&e2e.World{T: t, Set: w.Set}, w.found} }

// awaitWrite waits until a host accepts a write. One attempt may fail at any time, as a busy machine causes elections.
func (w *world) awaitWrite(h *testhosts.Host) {
	w.Helper()
	w.Eventually("a write is accepted", func() bool {
		_, err := w.Write(h)
		return err == nil
	})
}

// awaitAnswer is like Ask, but waits for the end of an election.
func (w *world) awaitAnswer(h *testhosts.Host, to any, args ...string) {
	w.Helper()
	w.Eventually("orch "+strings.Join(args, " ")+" answers", func() bool { return w.Ask(h, to, args...) })
}

// part is a part of a test on hosts.
type part struct {
	name string
	do   func(*world)
}

// parts runs the parts of a test in their order, until one fails.
func (w *world) parts(all ...part) {
	for _, p := range all {
		if !w.Run(p.name, func(t *testing.T) { p.do(w.on(t)) }) {
			return
		}
	}
}
