package transfer

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"orch/agent/volume/copier"
	"orch/engine/api"
)

// The steps of a move, with real child processes.
func TestMove(t *testing.T) {
	source, target := newHosts(t, runProcess)
	from, to := source.path(data("", 0), 0), target.path(data("", 0), 1)
	step := func(step string, seq uint64) *api.VolumeWork {
		target.order(data(step, seq))
		source.order(data(step, seq))
		w := target.succeeds()
		if w.Key != data("", 0).Key() || w.Operation != "op" || w.Seq != seq || w.Mark == "" {
			t.Fatalf("the work of step %s is %v", step, w)
		}
		return w
	}
	large := strings.Repeat("x", 3<<20)
	write(t, from, "a/large", large)
	source.order()
	if w := step(api.VolumeCheck, 1); w.Size != 3<<20 || w.Files != 2 || w.Free == 0 {
		t.Errorf("the check has found %v", w)
	}
	if w := step(api.VolumeCopy, 3); w.Sent != 3<<20 {
		t.Errorf("the first pass has sent %d bytes", w.Sent)
	}
	write(t, from, "late", "row")
	step(api.VolumeLastPass, 5)
	has(t, to, "a/large", large)
	has(t, to, "late", "row")
}

func TestSourceRefuses(t *testing.T) {
	good := request{"op", 3, api.VolumeCopy, data("", 0).Key()}
	ended := data(api.VolumeCopy, 3)
	ended.Operation.Outcome = api.OutcomeCancelled
	for name, c := range map[string]struct {
		row     *api.Volume
		peer    string
		request request
	}{
		"another node":      {data(api.VolumeCopy, 3), "third", good},
		"another operation": {data(api.VolumeCopy, 3), "target", request{"other", 3, good.Step, good.Key}},
		"another row":       {data(api.VolumeCopy, 3), "target", request{"op", 3, good.Step, "shop/other"}},
		"an earlier pass":   {data(api.VolumeCopy, 4), "target", good},
		"a last pass":       {data(api.VolumeCopy, 3), "target", request{"op", 3, api.VolumeLastPass, good.Key}},
		"no copying step":   {data(api.VolumeStop, 3), "target", request{"op", 3, api.VolumeStop, good.Key}},
		"after the end":     {ended, "target", good},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				source, _ := newHosts(t, runHere)
				write(t, source.path(c.row, 0), "f", "secret")
				source.order(c.row)
				conn := source.accept(c.peer)
				must(t, writeMessage(conn, c.request))
				var m response
				must(t, readMessage(conn, &m))
				if rest, _ := io.ReadAll(conn); m.Error == "" || len(rest) > 0 {
					t.Errorf("the response is %+v, and %q follows", m, rest)
				}
			})
		})
	}
}

func TestLastPassWaitsForTheSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, target := newHosts(t, runHere)
		last := data(api.VolumeLastPass, 5)
		write(t, source.path(last, 0), "f", "row")
		source.setRunning(mounting(api.MountVolume, "data"))
		source.order(data(api.VolumeStop, 4))
		target.order(last)
		time.Sleep(time.Minute)
		target.waits("its orders are at step stop")
		source.order(last)
		time.Sleep(time.Minute)
		target.waits("task shop/db.1#1 still runs")
		source.setRunning()
		target.succeeds()
		has(t, target.path(last, 1), "f", "row")
	})
}

// A request that is quicker than the source's orders costs no retry.
func TestLateOrdersOfTheSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, target := newHosts(t, runHere)
		write(t, source.path(data("", 0), 0), "f", "row")
		source.order()
		target.order(data(api.VolumeLastPass, 5))
		synctest.Wait()
		target.dial = func(context.Context) (net.Conn, error) { panic("another attempt") }
		source.order(data(api.VolumeLastPass, 5))
		target.succeeds()
	})
}

// cutOff is a connection that breaks or hangs after some bytes.
type cutOff struct {
	net.Conn
	left   int
	closed chan struct{} // nil: it breaks
	once   atomic.Bool
}

func (c *cutOff) Read(p []byte) (int, error) {
	if c.left == 0 {
		if c.closed != nil {
			<-c.closed
		}
		return 0, syscall.ECONNRESET
	}
	n, err := c.Conn.Read(p[:min(len(p), c.left)])
	c.left -= n
	return n, err
}

func (c *cutOff) Close() error {
	if c.closed != nil && !c.once.Swap(true) {
		close(c.closed)
	}
	return c.Conn.Close()
}

func TestBadLinksAreRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, target := newHosts(t, runHere)
		row, text := data(api.VolumeCopy, 3), strings.Repeat("x", 1<<20)
		write(t, source.path(row, 0), "f", text)
		attempts := []*cutOff{
			nil, {left: 2}, {left: 2, closed: make(chan struct{})},
			{left: 100 << 10}, {left: 100 << 10, closed: make(chan struct{})},
		}
		target.dial = func(context.Context) (net.Conn, error) {
			if len(attempts) == 0 {
				return source.accept("target"), nil
			}
			c := attempts[0]
			if attempts = attempts[1:]; c == nil {
				return nil, syscall.ECONNREFUSED
			}
			c.Conn = source.accept("target")
			return c, nil
		}
		source.order(row)
		target.order(row)
		target.succeeds()
		has(t, target.path(row, 1), "f", text)
		if len(attempts) > 0 {
			t.Errorf("it has succeeded with %d bad links left", len(attempts))
		}
	})
}

// A pass may take any time while it makes progress, and gets more patience after each stall.
func TestDeadlinesFollowProgress(t *testing.T) {
	for silence, want := range map[time.Duration]int{stallTimeout / 2: 1, stallTimeout * 3: 3} {
		synctest.Test(t, func(t *testing.T) {
			attempts := 0
			source, target := newHosts(t, runHere)
			target.run = except(receive, func(ctx context.Context, progress func(copier.Stats)) error {
				attempts++
				for range 100 {
					select {
					case <-ctx.Done():
						return ctx.Err()
					case <-time.After(silence):
						progress(copier.Stats{})
					}
				}
				return nil
			})
			row := data(api.VolumeCopy, 3)
			write(t, source.path(row, 0), "f", "row")
			source.order(row)
			target.order(row)
			if target.succeeds(); attempts != want {
				t.Errorf("%d attempts with %s between signs of progress, want %d", attempts, silence, want)
			}
		})
	}
}

func TestErrorsThatNoRetryHelps(t *testing.T) {
	failing := func(kind string, err error) runner {
		return except(kind, func(context.Context, func(copier.Stats)) error { return err })
	}
	for _, c := range []struct {
		step, want string
		run        runner
	}{
		{api.VolumeCopy, "no space left", failing(receive, syscall.ENOSPC)},
		// The connection ends without the reason, so the next attempt has to get it.
		{api.VolumeCopy, "node n1: permission denied", failing(send, syscall.EACCES)},
		{api.VolumeCheck, "node n1: cannot read the volume: permission denied", failing(measure, syscall.EACCES)},
	} {
		synctest.Test(t, func(t *testing.T) {
			source, target := newHosts(t, c.run)
			write(t, source.path(data("", 0), 0), "f", "row")
			source.order(data(c.step, 1))
			target.order(data(c.step, 1))
			target.fails(c.want)
		})
	}
}

func TestSourceWithoutTheVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, target := newHosts(t, runHere)
		source.order(data(api.VolumeLastPass, 5))
		target.order(data(api.VolumeLastPass, 5))
		target.fails("it is not on this node")

		unused := data(api.VolumeLastPass, 6)
		unused.Exists = false
		source.order(unused)
		target.order(unused)
		target.succeeds()
	})
}

func TestOnlyTheCheckGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, target := newHosts(t, runHere)
		target.dial = func(context.Context) (net.Conn, error) { return nil, errors.New("both are behind NAT") }
		target.order(data(api.VolumeCheck, 1))
		target.fails("cannot reach node n1: both are behind NAT")
		target.order(data(api.VolumeCopy, 3))
		time.Sleep(10 * time.Minute)
		target.waits("both are behind NAT")
	})
}

// A purge waits for Await, so that must wait for the writers.
func TestNewOrdersStopTheWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var writing atomic.Bool
		source, target := newHosts(t, except(receive,
			func(ctx context.Context, _ func(copier.Stats)) error {
				if writing.Swap(true) {
					t.Error("two passes write at once")
				}
				defer writing.Store(false)
				<-ctx.Done()
				time.Sleep(time.Second)
				return ctx.Err()
			}))
		row := data(api.VolumeCopy, 3)
		write(t, source.path(row, 0), "f", "row")
		source.order(row)
		target.order(row)
		synctest.Wait()
		if target.order(row); !writing.Load() {
			t.Fatal("the same orders have stopped the work")
		}
		source.order(data(api.VolumeCopy, 4))
		target.order(data(api.VolumeCopy, 4))
		synctest.Wait()
		if target.order(); writing.Load() {
			t.Error("it still writes")
		}
		synctest.Wait()
		if left, _ := os.ReadDir(target.node.cfg.Dir); len(target.ended) > 0 || len(left) > 0 {
			t.Errorf("%d results were reported, and %v is left", len(target.ended), left)
		}
	})
}

func TestRestartedAgentRepeatsNoWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, target := newHosts(t, runHere)
		row := data(api.VolumeLastPass, 5)
		write(t, source.path(row, 0), "f", "row")
		source.order(row)
		target.order(row)
		first := target.succeeds()
		target.stop()
		target.dial = func(context.Context) (net.Conn, error) { panic("the pass is repeated") }
		target.start()
		if again := target.succeeds(); again.Mark != first.Mark || again.Seq != 5 {
			t.Errorf("it reports %v, and did report %v", again, first)
		}
	})
}
