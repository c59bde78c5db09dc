package ingress

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"orch/engine/api"
)

// Whichever way a client gets to its task, the task receives one header and then all of the client's bytes.
func TestEveryWayToATask(t *testing.T) {
	there, text := newOtherNode(t), strings.Repeat("0123456789", 50_000)
	_, port, _ := net.SplitHostPort(echo(t, "a"))
	task := to("127.0.0.1:" + port)[0]
	for name, targets := range map[string][]*api.Target{
		"directly":               {task},
		"by name":                to("localhost:" + port),
		"after a refusal":        append(to(free(t)), task),
		"through the relay":      {there.target(task)},
		"relayed after refusals": append(to(free(t), free(t)), there.target(task)),
	} {
		p, at := start(t), free(t)
		p.Dial = there.dial
		r := on(at, targets...)
		r.ProxyProtocol = true
		dialable(t, p, r)
		for range 3 {
			got := ask(t, at, text)
			if !strings.HasPrefix(got, "a:\r\n\r\n\x00\r\nQUIT\n\x21\x11") || got[2+28:] != text {
				t.Errorf("%s: got %d bytes: %.50q", name, len(got), got)
			}
		}
		if p.Retire(); p.TotalInFlight() != 0 {
			t.Errorf("%s: %d connections still count", name, p.TotalInFlight())
		}
	}
}

// Connections to tasks on this node are left to the pump, also after a retry or an upgrade.
func TestLocalConnectionsNeedNoCopyingGoroutines(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		c, _, _ := http.NewResponseController(w).Hijack()
		defer c.Close()
		io.WriteString(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
		io.Copy(c, c)
	})}
	go server.Serve(l)
	defer server.Close()
	copying := func() int {
		stacks := make([]byte, 4<<20)
		return bytes.Count(stacks[:runtime.Stack(stacks, true)], []byte("ingress.pour("))
	}
	for _, protocol := range []string{api.ProtocolTCP, api.ProtocolHTTP} {
		p, at, before := start(t), free(t), copying()
		r := on(at, to(free(t), l.Addr().String())...)
		r.Protocol = protocol
		dialable(t, p, r)
		for range 4 {
			c, err := net.Dial("tcp", at)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			c.SetDeadline(time.Now().Add(time.Minute))
			io.WriteString(c, "GET / HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
			in := bufio.NewReader(c)
			if _, err := http.ReadResponse(in, nil); err != nil {
				t.Fatal(err)
			}
			io.WriteString(c, "ping\n")
			if got, err := in.ReadString('\n'); got != "ping\n" {
				t.Fatalf("%s: %q, %v", protocol, got, err)
			}
		}
		if n := copying() - before; n > 0 {
			t.Errorf("%s: %d goroutines copy", protocol, n)
		}
	}
}

// A client must not take the loss of its task's node for the end of the stream.
func TestClientIsResetWhenTheNodeIsLost(t *testing.T) {
	task, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer task.Close()
	go func() { // ends with the listener
		for c, err := task.Accept(); err == nil; c, err = task.Accept() {
			defer c.Close()
			c.Write([]byte("!"))
		}
	}()
	there, p, at := newOtherNode(t), start(t), free(t)
	p.Dial = there.dial
	dialable(t, p, on(at, there.target(to(task.Addr().String())[0])))
	c, err := net.Dial("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	there.client.Close()
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the client reads %v", err)
	}
}
