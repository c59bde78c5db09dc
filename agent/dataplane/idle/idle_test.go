package idle

import (
	"net"
	"runtime"
	"syscall"
	"testing"
	"time"
)

// connection is one end of a TCP connection, with its peer.
type connection struct {
	*net.TCPConn
	Waiter
	raw   syscall.RawConn
	peer  net.Conn
	ended chan bool // gets late
}

func connect(t *testing.T) *connection {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	near, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	c := &connection{TCPConn: near.(*net.TCPConn), ended: make(chan bool, 2)}
	if c.peer, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	c.raw, _ = c.SyscallConn()
	t.Cleanup(func() { c.Close(); c.peer.Close(); c.Wake() })
	return c
}

func (c *connection) wait(t *testing.T, within time.Duration) {
	t.Helper()
	if err := c.Wait(c.raw, time.Now().Add(within), func(late bool) { c.ended <- late }); err != nil {
		t.Fatal(err)
	}
}

func TestWhatEndsAWait(t *testing.T) {
	for name, end := range map[string]func(*connection){
		"data":       func(c *connection) { c.peer.Write([]byte("x")) },
		"half-close": func(c *connection) { c.peer.(*net.TCPConn).CloseWrite() },
		"reset":      func(c *connection) { c.peer.(*net.TCPConn).SetLinger(0); c.peer.Close() },
		"wake":       func(c *connection) { c.Wake(); c.Wake() },
		"close":      func(c *connection) { c.Close(); c.Wake() },
	} {
		c := connect(t)
		c.wait(t, time.Millisecond)
		if !<-c.ended {
			t.Errorf("%s: the wait of a silent connection ended before its deadline", name)
		}
		c.wait(t, time.Minute)
		end(c)
		if <-c.ended || len(c.ended) > 0 {
			t.Errorf("%s: the wait ended late or twice", name)
		}
	}
}

func TestUnreadDataEndsEveryWait(t *testing.T) {
	c := connect(t)
	c.peer.Write([]byte("x"))
	for i := range 100 {
		if i == 50 {
			c.Waiter = Waiter{}
		}
		if c.wait(t, time.Minute); <-c.ended {
			t.Fatal("the wait ended late")
		}
	}
}

func TestClosedConnectionCannotWait(t *testing.T) {
	c := connect(t)
	c.Close()
	if c.Wait(c.raw, time.Time{}, func(bool) { t.Error("called") }) == nil {
		t.Error("no error")
	}
}

func TestReusedDescriptorWakesOnlyItsConnection(t *testing.T) {
	number := func(c *connection) (n uintptr) {
		c.raw.Control(func(fd uintptr) { n = fd })
		return n
	}
	var old, c *connection
	for isReused := false; !isReused; { // the kernel gives out the lowest free descriptors, so few attempts fail
		old = connect(t)
		old.wait(t, time.Minute)
		fd := number(old)
		old.Close()
		c = connect(t)
		isReused = number(c) == fd
	}
	c.wait(t, time.Minute)
	c.peer.Write([]byte("x"))
	if <-c.ended {
		t.Error("the wait ended late")
	}
	if len(old.ended) > 0 {
		t.Error("the event of another connection ended the wait")
	}
}

func TestManyWaitWithoutGoroutines(t *testing.T) {
	before := runtime.NumGoroutine()
	var all []*connection
	for range 300 { // more than one call of epoll_wait returns
		c := connect(t)
		c.wait(t, time.Minute)
		all = append(all, c)
	}
	if n := runtime.NumGoroutine() - before; n > 10 {
		t.Errorf("%d more goroutines", n)
	}
	for _, c := range all {
		c.peer.Close()
	}
	for _, c := range all {
		if <-c.ended {
			t.Fatal("the wait ended late")
		}
	}
}
