package scale

import (
	"fmt"
	"sync/atomic"
	"time"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/internal/wake"
)

// writes is the slowest of many small writes, each with its sync of the disk.
type writes struct{ calm, during time.Duration }

// snapshot measures writes while an engine takes a snapshot and shortens its log, and as long without that.
func (c *cluster) snapshot(e *engine) (w writes) {
	wake.Sleep(c.ctx, 5*time.Second) // until it has read the statuses of all nodes
	took, _ := c.cost(e, "snapshot", func() {
		w.during = c.slowestWrite(e, func() { call[bool](c, e.process, "Snapshot", true) })
	})
	w.calm = c.slowestWrite(e, func() { wake.Sleep(c.ctx, took) })
	return w
}

// slowestWrite writes every 10 ms until do returns.
func (c *cluster) slowestWrite(e *engine, do func()) (slowest time.Duration) {
	var done atomic.Bool
	go func() { do(); done.Store(true) }()
	for first := true; first || !done.Load(); first = false {
		began := time.Now()
		_, err := clients.Call(c.ctx, e.api().PutSecret, &api.PutSecretRequest{
			Name: fmt.Sprint("s", began.UnixNano()), Value: []byte("x"),
		})
		c.check(err)
		slowest = max(slowest, time.Since(began))
		wake.Sleep(c.ctx, 10*time.Millisecond)
	}
	return slowest
}
