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
	// beatInterval is the pause between the signs of life of a source that measures a volume. Without them, the target
	// would cancel the measurement of a large one as stalled.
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
	err := readMessage(conn, &r)
	isLate := !late.Stop()
	if err != nil || isLate {
		return // The target retries.
	}
	ctx, v, s, err := n.admit(ctx, peer, r)
	if err != nil {
		refuse(conn, err)
		return
	}
	defer n.loop.End(s.activity)
	defer context.AfterFunc(ctx, func() { conn.Close() })() // This context also ends when the work is withdrawn.
	if err := n.serveAdmitted(ctx, r, v, conn); err != nil && !isTransient(err) && ctx.Err() == nil {
		n.mu.Lock()
		defer n.mu.Unlock()
		s.failure = err
	}
}

// refuse sends an error to the target. If that fails, the target retries.
func refuse(conn io.Writer, err error) { _ = writeMessage(conn, final(copier.Stats{}, err)) }

// serveAdmitted responds to a request that the orders allow. It only returns the error of a pass that it has run.
func (n *Node) serveAdmitted(ctx context.Context, r request, v *api.Volume, conn net.Conn) error {
	isLast := r.Step == api.VolumeLastPass
	dir, err := n.cfg.Keeper.Folder(ctx, v, v.Generation)
	absent := errors.Is(err, volume.ErrAbsent)
	running := writer(n.cfg.Running(), v)
	switch {
	case isLast && running != "": // What the task writes after the pass would be lost.
		refuse(conn, transient{fmt.Errorf("task %s still runs on the volume", running)})
	case absent && !v.Exists: // The volume was never created, so there is nothing to copy.
		_ = writeMessage(conn, response{Final: true, Absent: true})
	case err != nil && (absent || r.Step == api.VolumeCheck): // The data is lost, or has never been readable.
		refuse(conn, err)
	case err != nil: // It worked in the step check, so Docker may be restarting.
		refuse(conn, transient{err})
	case r.Step == api.VolumeCheck:
		n.serveCheck(ctx, dir, conn)
	default:
		if writeMessage(conn, response{Final: true}) != nil {
			return nil // The target retries.
		}
		_, err := n.run(ctx, job{Kind: send, Dir: dir, Last: isLast}, conn, nil)
		return err
	}
	return nil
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
	isAllowed := n.loop.Await(waiting, func(now loopState) bool {
		v, err = servable(now.Orders, n.cfg.NodeID, peer, r)
		return err == nil
	})
	if !isAllowed {
		return nil, nil, nil, transient{err}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if before := n.served[r]; before != nil {
		if before.failure != nil {
			return nil, nil, nil, before.failure
		}
		before.Cancel(nil) // The target has given that attempt up, even if its connection still seems open here.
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
