package ingress

import (
	"bytes"
	"io"
	"strings"
	"testing"
)

// A request is written whole, also if it exceeds the socket's buffer, and not at all if there is something to read.
func TestDirectRequest(t *testing.T) {
	for name, c := range map[string]struct {
		size   int
		before func(task socket)
	}{
		"small": {size: 10}, "large": {size: 4 << 20},
		"stray bytes": {10, func(task socket) { _, _ = io.WriteString(task, "x") }},
		"half-closed": {10, func(task socket) { _ = task.CloseWrite() }},
	} {
		t.Run(name, func(t *testing.T) {
			here, task, err := socketPair()
			if err != nil {
				t.Fatal(err)
			}
			defer task.Close()
			if c.before != nil {
				c.before(task)
			}
			request, got := bytes.Repeat([]byte("0123456789"), c.size/10), make(chan []byte)
			go func() {
				b, _ := io.ReadAll(io.LimitReader(task, int64(len(request))))
				_, _ = io.WriteString(task, "ok")
				_ = task.CloseWrite()
				got <- b
			}()
			raw, _ := here.SyscallConn()
			d := newRawSocket(raw)
			sent := d.request(request)
			if sent {
				if b, err := io.ReadAll(d); string(b) != "ok" || err != nil {
					t.Errorf("response %q, %v", b, err)
				}
			}
			here.Close()
			if b := <-got; sent != (c.before == nil) || sent && !bytes.Equal(b, request) || !sent && len(b) > 0 {
				t.Errorf("sent: %v; the task got %d of %d bytes", sent, len(b), len(request))
			}
		})
	}
}

// The kernel holds back the last response for the end of the connection. Unread bytes, which turn that end into a
// reset, must not cost the response.
func TestLastResponseWithUnreadBytes(t *testing.T) {
	p, at := start(t), free(t)
	_, a := task(t, "a", says("a"))
	dialable(t, p, onHTTP(at, a))
	if got := talk(t, at, plainLast+strings.Repeat("x", chunk)); !strings.HasPrefix(got, "HTTP/1.1 200 OK") {
		t.Errorf("got %q", got)
	}
}
