package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"orch/agent/volume"
	"orch/agent/volume/copier"
	"orch/engine/api"
)

const (
	// requestTimeout is how long a node may take to send its request.
	requestTimeout = 10 * time.Second
	// ordersTimeout is how long a request waits for orders that allow it. They may reach the target first, and waiting
	// is quicker than a retry.
	ordersTimeout = 5 * time.Second
	// beatInterval is the pause between the signs of life of a source that measures a volume.
	beatInterval = time.Second
)

// serving is the newest attempt at a request. Node.mu guards it.
type serving struct {
	*activity
	// failure is what a retry can't help. It is kept because the connection may have been reset before it told the
	// target.
	failure error
}

// Serve serves a connection that the node peer has opened, as far as this node's orders allow. The caller closes it.
func (n *Node) Serve(ctx context.Context, peer string, conn net.Conn) {
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	late := time.AfterFunc(requestTimeout, func() { conn.Close() })
	var r request
	if err := readMessage(conn, &r); !late.Stop() || err != nil {
		return // the target retries
	}
	refuse := func(err error) { _ = writeMessage(conn, final(copier.Stats{}, err)) } // likewise
	ctx, v, s, err := n.admit(ctx, peer, r)
	if err != nil {
		refuse(err)
		return
	}
	defer n.loop.End(s.activity)
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	j := job{Kind: send, Last: r.Step == api.VolumeLastPass}
	j.Dir, err = n.cfg.Keeper.Folder(ctx, v, v.Generation)
	running := writer(n.cfg.Running(), v)
	switch absent := errors.Is(err, volume.ErrAbsent); {
	case j.Last && running != "":
		refuse(transient{fmt.Errorf("task %s still runs on the volume", running)})
	case absent && !v.Exists:
		_ = writeMessage(conn, response{Final: true, Absent: true})
	case err != nil && (absent || r.Step == api.VolumeCheck):
		refuse(err)
	case err != nil: // it worked in the step check, so Docker may be restarting
		refuse(transient{err})
	case r.Step == api.VolumeCheck:
		n.serveCheck(ctx, j.Dir, conn)
	case writeMessage(conn, response{Final: true}) == nil:
		if _, err := n.run(ctx, j, conn, nil); err != nil && !isTransient(err) && ctx.Err() == nil {
			n.mu.Lock()
			defer n.mu.Unlock()
			s.failure = err
		}
	}
}

// admit waits for orders that allow a request, and begins to serve it in place of an earlier attempt.
func (n *Node) admit(
	ctx context.Context, peer string, r request,
) (during context.Context, v *api.Volume, s *serving, err error) {
	s = &serving{activity: &activity{Allowed: func(o *api.VolumeOrders) error {
		_, err := servable(o, n.cfg.NodeID, peer, r)
		return err
	}}}
	waiting, cancel := context.WithTimeout(ctx, ordersTimeout)
	defer cancel()
	if !n.loop.Await(waiting, func(now loopState) bool {
		v, err = servable(now.Orders, n.cfg.NodeID, peer, r)
		return err == nil
	}) {
		return nil, nil, nil, transient{err}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if before := n.served[r]; before != nil {
		if before.failure != nil {
			return nil, nil, nil, before.failure
		}
		before.Cancel(nil)
	}
	if during, err = n.loop.Begin(ctx, s.activity); err != nil {
		return nil, nil, nil, transient{err}
	}
	n.served[r] = s
	return during, v, s, nil
}

// serveCheck responds with the size of a folder.
func (n *Node) serveCheck(ctx context.Context, dir string, conn io.Writer) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	result := make(chan response)
	go func() {
		stats, err := n.run(ctx, job{Kind: measure, Dir: dir}, nil, nil)
		if err != nil {
			err = fmt.Errorf("cannot read the volume: %w", err)
		}
		if ctx.Err() != nil {
			err = transient{context.Cause(ctx)}
		}
		result <- final(stats, err)
	}()
	beat := time.NewTicker(beatInterval)
	defer beat.Stop()
	for {
		select {
		case m := <-result:
			_ = writeMessage(conn, m) // the target retries
			return
		case <-beat.C:
			if writeMessage(conn, response{}) != nil {
				cancel()
			}
		}
	}
}
