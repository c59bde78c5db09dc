package proxy

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"orch/agent/dataplane/sockets"
)

func newForwarder(t *testing.T, dir string) *forwarder {
	t.Helper()
	return &forwarder{sockets: &sockets.Set{}, log: slog.New(&hub{}), file: filepath.Join(dir, "forwarded.json")}
}

func (f *forwarder) at() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.conn == nil {
		return ""
	}
	return f.conn.LocalAddr().String()
}

// The mesh relay listens once it is needed. While it can't, it reports the reason and retries.
func TestForwarderListens(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	taken, err := net.ListenUDP("udp", &net.UDPAddr{})
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	port := uint32(taken.LocalAddr().(*net.UDPAddr).Port)
	keys := []string{base64.StdEncoding.EncodeToString(make([]byte, 32)), "nonsense"}
	f := newForwarder(t, t.TempDir())
	f.serve(ctx, port, nil)
	if f.at() != "" || f.trouble() != "" {
		t.Errorf("not needed yet: at %q, %q", f.at(), f.trouble())
	}
	f.serve(ctx, port, keys)
	if f.at() != "" || f.trouble() == "" {
		t.Errorf("its port is taken: at %q, %q", f.at(), f.trouble())
	}
	taken.Close()
	f.retry(ctx)
	if f.at() != fmt.Sprintf("[::]:%d", port) || f.trouble() != "" {
		t.Errorf("its port is free again: at %q, %q", f.at(), f.trouble())
	}
	f.end()
	f.serve(ctx, port, keys)
	f.retry(ctx)
	again, err := net.ListenUDP("udp", &net.UDPAddr{Port: int(port)})
	if err != nil {
		t.Errorf("it still listens after its end: %v", err)
	} else {
		again.Close()
	}
}

// The mesh relay listens again after a failure.
func TestForwarderFails(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	port := free(t)
	f := newForwarder(t, t.TempDir())
	f.serve(ctx, port, []string{base64.StdEncoding.EncodeToString(make([]byte, 32))})
	f.mu.Lock()
	err := f.conn.SetReadDeadline(time.Unix(1, 0))
	f.mu.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the failure isn't reported", func() bool { return f.trouble() != "" })
	f.retry(ctx)
	if f.at() != fmt.Sprintf("[::]:%d", port) || f.trouble() != "" {
		t.Errorf("after the failure: at %q, %q", f.at(), f.trouble())
	}
}

// The relay's state is handed over to one successor. A corrupt state doesn't keep a successor
// from starting.
func TestForwarderHandsOver(t *testing.T) {
	dir := t.TempDir()
	before := newForwarder(t, dir)
	before.saveState()
	next := newForwarder(t, dir)
	next.loadState()
	if next.relay != nil {
		t.Error("a state although the relay was never needed")
	}
	before.serve(t.Context(), 0, []string{base64.StdEncoding.EncodeToString(make([]byte, 32))})
	before.saveState()
	next.loadState()
	if next.relay == nil {
		t.Error("no state")
	}
	last := newForwarder(t, dir)
	last.loadState()
	if last.relay != nil {
		t.Error("the state was handed over twice")
	}
	if err := os.WriteFile(last.file, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	last.loadState()
	last.serve(t.Context(), 0, nil)
	if _, err := os.Stat(last.file); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the corrupt state is still there: %v", err)
	}
}
