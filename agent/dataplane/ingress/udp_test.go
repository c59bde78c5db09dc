package ingress

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"orch/engine/api"
)

// namesEach starts a task that answers each datagram with its name and what it was sent, unless
// that is "quiet".
func namesEach(t *testing.T, name string) *api.Target {
	c, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	go func() {
		b := make([]byte, maxDatagram)
		for {
			n, from, err := c.ReadFrom(b)
			if err != nil {
				return
			}
			if string(b[:n]) != "quiet" {
				fmt.Fprintf(writerTo{c, from}, "%s:%s", name, b[:n])
			}
		}
	}()
	return &api.Target{TaskId: name, Address: c.LocalAddr().String(), Udp: true}
}

type writerTo struct {
	net.PacketConn
	to net.Addr
}

func (w writerTo) Write(b []byte) (int, error) { return w.WriteTo(b, w.to) }

func onUDP(address string, targets ...*api.Target) *api.Route {
	r := on(address, targets...)
	r.Protocol = "udp"
	return r
}

// question sends a datagram until an answer comes: datagrams may be lost, and the port may not
// be open yet.
func question(t *testing.T, c net.Conn, text string) string {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); {
		if _, err := c.Write([]byte(text)); err != nil {
			continue // refused: the port isn't open yet
		}
		if err := c.SetReadDeadline(time.Now().Add(100 * time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		if answer, err := readAnswer(c, text); err == nil {
			return answer
		}
	}
	t.Fatal("no answer")
	return ""
}

// readAnswer returns the answer to text. It skips others, as an earlier question that was repeated has several.
func readAnswer(c net.Conn, text string) (string, error) {
	b := make([]byte, maxDatagram)
	for {
		n, err := c.Read(b)
		if err != nil {
			return "", err
		}
		if answer := string(b[:n]); strings.HasSuffix(answer, ":"+text) {
			return answer, nil
		}
	}
}

func TestDatagramsOfAClientGoToOneTask(t *testing.T) {
	p, at := start(t), free(t)
	a, b := namesEach(t, "a"), namesEach(t, "b")
	p.Publish([]*api.Route{onUDP(at, a, b)})
	seen := map[string]int{}
	for range 8 {
		c, err := net.Dial("udp", at)
		if err != nil {
			t.Fatal(err)
		}
		first := question(t, c, "x")[:1]
		for i := range 3 {
			if got := question(t, c, fmt.Sprint(i)); got[:1] != first {
				t.Errorf("first %s, then %s", first, got)
			}
		}
		seen[first]++
		c.Close()
	}
	if seen["a"] == 0 || seen["b"] == 0 {
		t.Errorf("the tasks got %v", seen)
	}
}

// Once a task has left the rotation, its clients are assigned to another. Datagrams sent to it
// before count as in flight until they are answered, or for a moment.
func TestFlowsMove(t *testing.T) {
	p, at := start(t), free(t)
	a, b := namesEach(t, "a"), namesEach(t, "b")
	p.Publish([]*api.Route{onUDP(at, a)})
	c, err := net.Dial("udp", at)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got := question(t, c, "1"); got != "a:1" {
		t.Errorf("got %q", got)
	}
	// A repetition of that question may still be in flight. This one is sent once, and answered last.
	_ = c.SetReadDeadline(time.Now().Add(time.Minute))
	_, _ = c.Write([]byte("last"))
	if _, err := readAnswer(c, "last"); err != nil {
		t.Fatal(err)
	}
	if n := p.InFlight(map[string]bool{"a": true}); len(n) != 0 {
		t.Errorf("in flight after an answer: %v", n)
	}
	p.Publish([]*api.Route{onUDP(at, b)})
	if got := question(t, c, "2"); got != "b:2" {
		t.Errorf("got %q", got)
	}
	synctest.Test(t, func(t *testing.T) {
		f := flow{target: a}
		f.noteRequest()
		all := flows{{}: &f}
		if n := all.unanswered(); n["a"] != 1 {
			t.Errorf("unanswered: %v", n)
		}
		f.unansweredAt = f.unansweredAt.Add(-datagramTimeout)
		if n := all.unanswered(); len(n) != 0 {
			t.Errorf("long unanswered: %v", n)
		}
	})
}

// A client gets its answers from the address that it sent to, even if the kernel would choose
// another one, and has one flow for each address.
func TestDatagramsAreAnsweredFromTheAddressAsked(t *testing.T) {
	p, at := start(t), netip.MustParseAddrPort(free(t))
	r := onUDP(at.String(), namesEach(t, "a"))
	r.HostIp = ""
	p.Publish([]*api.Route{r})
	from := &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}
	for _, asked := range []string{"127.0.0.1", "127.0.0.9", "127.0.0.1"} {
		c, err := net.DialUDP("udp", from, &net.UDPAddr{IP: net.ParseIP(asked), Port: int(at.Port())})
		if err != nil {
			t.Fatal(err)
		}
		from = c.LocalAddr().(*net.UDPAddr) // the next asks from the same port
		if got := question(t, c, asked); got != "a:"+asked {
			t.Errorf("asked at %s: got %q", asked, got)
		}
		c.Close()
	}
}
