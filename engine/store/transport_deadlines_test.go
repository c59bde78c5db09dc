package store

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"orch/internal/wake"
)

// slowLink is a raft.StreamLayer in memory that leads to itself. It is for a simulated clock.
type slowLink struct {
	t      *testing.T
	rate   int // bytes per second and connection
	isDead atomic.Bool
	conns  chan net.Conn
}

func (l *slowLink) Addr() net.Addr { return &net.TCPAddr{} }
func (l *slowLink) Close() error   { return nil }

func (l *slowLink) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.t.Context().Done():
		return nil, net.ErrClosed
	}
}

func (l *slowLink) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	near, far := net.Pipe()
	l.t.Cleanup(func() { near.Close() })
	l.conns <- slowEnd{far, l}
	return near, nil
}

type slowEnd struct {
	net.Conn
	link *slowLink
}

func (c slowEnd) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), 8<<10)])
	pause := time.Duration(n) * time.Second / time.Duration(c.link.rate)
	if c.link.isDead.Load() {
		pause = time.Hour
	}
	if !wake.Sleep(c.link.t.Context(), pause) {
		return 0, io.EOF
	}
	return n, err
}

// overSlowLink returns raft's own transport on a link of 100 KB/s. The follower at its end takes storing to answer
// entries or a snapshot, and gets heartbeats.
func overSlowLink(t *testing.T, storing time.Duration) (*raft.NetworkTransport, *slowLink) {
	link := &slowLink{t: t, rate: 100_000, conns: make(chan net.Conn)}
	tr := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: newPatientLayer(link), MaxPool: maxPool, Timeout: stallTimeout,
		Logger: raftLogger(slog.New(slog.DiscardHandler)),
	})
	t.Cleanup(func() { tr.Close() })
	tr.SetHeartbeatHandler(func(rpc raft.RPC) { rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil) })
	go func() {
		beat := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{Addr: []byte("a")}, Term: 1}
		for wake.Sleep(t.Context(), 100*time.Millisecond) {
			_ = tr.AppendEntries("b", "b", beat, &raft.AppendEntriesResponse{})
		}
	}()
	go func() {
		select {
		case rpc := <-tr.Consumer():
			if rpc.Reader != nil {
				_, _ = io.Copy(io.Discard, rpc.Reader)
			}
			if wake.Sleep(t.Context(), storing) {
				rpc.Respond(struct{ Success bool }{true}, nil)
			}
		case <-t.Context().Done():
		}
	}()
	return tr, link
}

func TestDeadlinesFollowProgress(t *testing.T) {
	const large = 2 << 20 // 21 s on the link
	for _, c := range []struct {
		name            string
		size            int
		storing, diesAt time.Duration
		failsAt         time.Duration // 0: it succeeds
	}{
		{name: "a slow link", size: large},
		{name: "a slow link and a slow disk", size: large, storing: 15 * time.Second},
		{name: "the link dies in the middle", size: large, diesAt: 10 * time.Second, failsAt: 13 * time.Second},
		{name: "the link dies before the answer", size: large, storing: time.Hour, diesAt: 30 * time.Second,
			failsAt: 33 * time.Second},
		{name: "only heartbeats are answered", size: large, storing: time.Hour, failsAt: 48 * time.Second},
		{name: "a small request has no answer", size: 100, storing: time.Hour, failsAt: 3 * time.Second},
	} {
		data := make([]byte, c.size)
		for kind, send := range map[string]func(*raft.NetworkTransport) error{
			"entry": func(tr *raft.NetworkTransport) error {
				q := &raft.AppendEntriesRequest{Term: 1, Entries: []*raft.Log{{Data: data}}}
				return tr.AppendEntries("b", "b", q, &raft.AppendEntriesResponse{})
			},
			"snapshot": func(tr *raft.NetworkTransport) error {
				q := &raft.InstallSnapshotRequest{Term: 1, Size: int64(c.size)}
				return tr.InstallSnapshot("b", "b", q, &raft.InstallSnapshotResponse{}, bytes.NewReader(data))
			},
		} {
			t.Run(c.name+"/"+kind, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					tr, link := overSlowLink(t, c.storing)
					if c.diesAt > 0 {
						time.AfterFunc(c.diesAt, func() { link.isDead.Store(true) })
					}
					start := time.Now()
					err := send(tr)
					took := time.Since(start).Round(time.Second)
					isTimeout := err != nil && strings.HasSuffix(err.Error(), "i/o timeout") // msgpack doesn't wrap it
					if c.failsAt == 0 && err != nil || c.failsAt > 0 && (!isTimeout || took != c.failsAt) {
						t.Errorf("after %s: %v; want a failure after %s", took, err, c.failsAt)
					}
				})
			})
		}
	}
}
