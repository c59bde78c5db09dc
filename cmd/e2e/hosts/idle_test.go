package hosts

import (
	"bufio"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"orch/cmd/e2e"
)

// quietFor is how long a host's network must not change.
const quietFor = 10 * time.Second

// idle: orch writes nothing to the network configuration of its hosts while nothing changes. The kernel would announce
// each write, and wake orch up again.
func (w *world) idle() {
	w.Helper()
	w.Deploy("idle", "replicas = 12, networks = [network('back'), network('front', internal = True)]")
	w.Eventually("nothing changes on any host", w.silent)
	w.Remove("idle")
}

// silent reports whether the links, addresses and routes of all hosts stay the same for quietFor, without any write.
func (w *world) silent() bool {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), quietFor)
	defer cancel()
	var reading sync.WaitGroup
	var written atomic.Bool
	for _, h := range w.Hosts {
		cmd := e2e.OnFor(ctx, w.T, h, "ip", "monitor", "link", "address", "route")
		out, err := cmd.StdoutPipe()
		e2e.Must(w.T, err)
		if err = cmd.Start(); err != nil && ctx.Err() != nil { // another host has written already, or time is up
			written.Store(true)
			break
		}
		e2e.Must(w.T, err)
		reading.Go(func() {
			if bufio.NewScanner(out).Scan() {
				written.Store(true)
				cancel()
			}
			_ = cmd.Wait() // it was killed
		})
	}
	reading.Wait()
	return !written.Load()
}
