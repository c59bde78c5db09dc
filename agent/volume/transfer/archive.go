package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"orch/agent/volume"
	"orch/agent/volume/copier"
	"orch/engine/api"
)

// archiveTimeout is how long the step receive waits for an archive to start, and a tunnel for its orders.
const archiveTimeout = 30 * time.Second

// Export writes a volume as a tar archive to stream, which it may close. live reports that a task had the volume
// mounted or that files changed meanwhile, so the archive may not show a single moment.
func (n *Node) Export(ctx context.Context, t *api.TunnelVolume, stream io.ReadWriteCloser) (live bool, err error) {
	if err := n.catchUp(ctx, t.Epoch); err != nil {
		return false, err
	}
	v := rowOf(n.loop.State().Orders, t.Key)
	allowed := func(o *api.VolumeOrders) error { return checkRetained(o, n.cfg.NodeID, v) }
	export := &activity{Group: awaited, Allowed: allowed}
	ctx, err = n.loop.Begin(ctx, export)
	if err != nil {
		return false, err
	}
	defer n.loop.End(export)
	dir, err := n.cfg.Keeper.Folder(ctx, v, v.Generation)
	if err != nil {
		return false, err
	}
	live = writer(n.cfg.Running(), v) != ""
	stats, err := n.run(ctx, job{Kind: pack, Dir: dir}, stream, nil)
	if ctx.Err() != nil { // a purge may have taken files that the archive then lacks
		err = context.Cause(ctx)
	}
	return live || stats.Changed > 0 || writer(n.cfg.Running(), v) != "", err
}

// catchUp waits until the orders of a log entry are in effect. A tunnel may be quicker than they are.
func (n *Node) catchUp(ctx context.Context, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, archiveTimeout)
	defer cancel()
	if !n.Await(ctx, index) {
		return fmt.Errorf("its node has not got the cluster's record of it within %s", archiveTimeout)
	}
	return nil
}

// upload is the archive of an import.
type upload struct {
	ctx    context.Context
	stream io.ReadWriteCloser
	result chan error
}

// Import unpacks a tar archive into the new generation of an operation. It may close stream. Unless stream ends with
// io.EOF, the operation fails.
func (n *Node) Import(ctx context.Context, t *api.TunnelVolume, stream io.ReadWriteCloser) error {
	if err := n.catchUp(ctx, t.Epoch); err != nil {
		return err
	}
	now := n.loop.State()
	op := rowOf(now.Orders, t.Key).GetOperation()
	s := now.Steps[stepID{t.Operation, op.GetSeq(), api.VolumeReceive}.String()]
	if s == nil || op.GetId() != t.Operation {
		return errMovedOn
	}
	u := &upload{ctx, stream, make(chan error, 1)}
	select {
	case s.Step.uploads <- u:
		return <-u.result
	case <-s.Done:
		return errMovedOn
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// receive does the work of the step receive.
func (n *Node) receive(ctx context.Context, r *row, uploads <-chan *upload) *api.VolumeWork {
	late := time.NewTimer(archiveTimeout)
	defer late.Stop()
	select {
	case <-ctx.Done():
		return nil
	case <-late.C:
		return r.work("", fmt.Errorf("no archive has arrived within %s", archiveTimeout))
	case u := <-uploads:
		mark, err := n.unpack(ctx, r, u)
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		u.result <- err
		return r.work(mark, err)
	}
}

var errInterrupted = errors.New("the upload of the archive was interrupted")

func (n *Node) unpack(ctx context.Context, r *row, u *upload) (mark string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(u.ctx, cancel)()
	if r.Kind != api.VolumeManaged {
		return "", errors.New("orch doesn't replace a folder or an external volume")
	}
	dir, mark, err := n.claim(ctx, r.Volume)
	if err != nil {
		return "", err
	}
	if err := n.inheritOwner(ctx, r.Volume, dir); err != nil {
		return "", err
	}
	in := &ending{ReadWriteCloser: u.stream}
	r.stats, err = n.run(ctx, job{Kind: unpack, Dir: dir}, in, func(s copier.Stats) {
		s.Size = 0 // an archive doesn't announce it
		n.advance(r, s)
	})
	end := in.end()
	hasBroken := end != nil && end != io.EOF
	// The sender only ends the stream once it has verified all of it, such as the checksum of gzip.
	isUnconfirmed := end == nil && err == nil
	if ctx.Err() != nil || hasBroken || isUnconfirmed {
		return mark, errInterrupted
	}
	return mark, err
}

// ending is a stream that remembers how its data ended, if it did before Close.
type ending struct {
	io.ReadWriteCloser

	mu     sync.Mutex
	closed bool
	err    error
}

func (e *ending) Read(p []byte) (int, error) {
	n, err := e.ReadWriteCloser.Read(p)
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.closed && e.err == nil { // An error that Close has caused says nothing about the sender.
		e.err = err
	}
	return n, err
}

func (e *ending) Close() error {
	e.mu.Lock()
	e.closed = true
	e.mu.Unlock()
	return e.ReadWriteCloser.Close()
}

func (e *ending) end() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.err
}

// inheritOwner gives a new generation the owner and mode of the present one, if that is here. An archive needn't have
// an entry for its top folder, and a task that isn't root must still be able to write there.
func (n *Node) inheritOwner(ctx context.Context, v *api.Volume, dir string) error {
	if v.NodeId != n.cfg.NodeID {
		return nil
	}
	present, err := n.cfg.Keeper.Folder(ctx, v, v.Generation)
	if errors.Is(err, volume.ErrAbsent) {
		return nil
	} else if err != nil {
		return err
	}
	o, err := ownerOf(present)
	if err != nil {
		return err
	}
	return o.apply(dir)
}
