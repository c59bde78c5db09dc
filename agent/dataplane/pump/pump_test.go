package pump

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"orch/internal/testneed"
)

// rig is a pump between a port and a server. It is the Call of all clients.
type rig struct {
	*testing.T
	pump         *Pump
	port, server *net.TCPListener
	stop         func() // ends Serve
	connected    atomic.Int64
	ended        chan struct{}
	diverted     chan diversion
}

type diversion struct {
	conn *Conn
	read []byte
	err  error
}

func (r *rig) Connected()                             { r.connected.Add(1) }
func (r *rig) Ended()                                 { r.ended <- struct{}{} }
func (r *rig) Divert(c *Conn, read []byte, err error) { r.diverted <- diversion{c, read, err} }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newRig(t *testing.T, host string) *rig {
	r := &rig{T: t, pump: &Pump{Loops: 2}, ended: make(chan struct{}, 1000), diverted: make(chan diversion, 10)}
	for _, l := range []**net.TCPListener{&r.port, &r.server} {
		var err error
		*l, err = net.ListenTCP("tcp", &net.TCPAddr{IP: net.ParseIP(host)})
		testneed.Machine(t, "the address "+host, err == nil)
		t.Cleanup(func() { (*l).Close() })
	}
	t.Cleanup(r.pump.Close)
	return r
}

func address(a net.Addr) netip.AddrPort { return netip.MustParseAddrPort(a.String()) }

// serve routes clients to the server; change may be nil.
func (r *rig) serve(change func(Client, *Route)) *rig {
	ctx, cancel := context.WithCancel(r.Context())
	result := make(chan error, 1)
	go func() {
		result <- r.pump.Serve(ctx, r.port, func(c Client) Route {
			route := Route{Server: address(r.server.Addr()), Call: r}
			if change != nil {
				change(c, &route)
			}
			return route
		})
	}()
	r.stop = sync.OnceFunc(func() { cancel(); <-result })
	r.Cleanup(r.stop)
	return r
}

func (r *rig) keep(c net.Conn, err error) *net.TCPConn {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
	c.SetDeadline(time.Now().Add(time.Minute))
	r.Cleanup(func() { c.Close() })
	return c.(*net.TCPConn)
}

func (r *rig) dial() *net.TCPConn { return r.keep(net.Dial("tcp", r.port.Addr().String())) }

func (r *rig) pair() (client, server *net.TCPConn) {
	client, server = r.dial(), r.keep(r.server.Accept())
	r.passes(server, client, "ready")
	return client, server
}

func (r *rig) passes(from io.Writer, to io.Reader, text string) {
	r.Helper()
	io.WriteString(from, text)
	r.reads(to, text)
}

func (r *rig) reads(from io.Reader, text string) {
	r.Helper()
	got := make([]byte, len(text))
	if _, err := io.ReadFull(from, got); err != nil || string(got) != text {
		r.Fatalf("got %q, %v; want %q", got, err, text)
	}
}

func (r *rig) endsWith(from io.Reader, want []byte) {
	r.Helper()
	if got, err := io.ReadAll(from); err != nil || !bytes.Equal(got, want) {
		r.Errorf("got %d bytes, %v; want %d, or other ones", len(got), err, len(want))
	}
}

// inLoops runs a job in each loop, and waits for it.
func (r *rig) inLoops(job func(*loop)) {
	r.pump.Start()
	for _, l := range r.pump.loops {
		done := make(chan struct{})
		l.do(func() { job(l); close(done) })
		<-done
	}
}

// age makes all pairs older than ConnectTimeout.
func (r *rig) age() {
	r.inLoops(func(l *loop) {
		for e := l.young.Front(); e != nil; e = e.Next() {
			e.Value.(*pair).since = time.Now().Add(-ConnectTimeout)
		}
		l.age()
	})
}

func noise(n int) []byte {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

func TestHalfClosed(t *testing.T) {
	for _, host := range []string{"127.0.0.1", "::1"} {
		t.Run(host, func(t *testing.T) {
			r := newRig(t, host).serve(nil)
			for i := range 2 {
				first, second := r.pair()
				if i == 1 {
					first, second = second, first
				}
				first.Write([]byte("last"))
				first.CloseWrite()
				r.endsWith(second, []byte("last"))
				if r.passes(second, first, "more"); len(r.ended) > 0 {
					t.Error("ended while one direction is open")
				}
				second.Close()
				r.endsWith(first, nil)
				<-r.ended
			}
			if n := r.connected.Load(); n != 2 {
				t.Errorf("%d connected", n)
			}
		})
	}
}

func TestResetClosesBoth(t *testing.T) {
	r := newRig(t, "127.0.0.1").serve(nil)
	for i := range 2 {
		first, second := r.pair()
		if i == 1 {
			first, second = second, first
		}
		first.Write([]byte("why"))
		first.SetLinger(0)
		first.Close()
		r.endsWith(second, []byte("why"))
		<-r.ended
	}
}

// Streams of any size arrive whole, in both directions at once, also if their readers are slow.
func TestStreams(t *testing.T) {
	r := newRig(t, "127.0.0.1").serve(nil)
	data := noise(12 << 20)
	sizes := []int{0, 1, chunk - 1, chunk, chunk + 1, bulkAfter * chunk, 1 << 20, len(data)}
	var all sync.WaitGroup
	for _, size := range sizes {
		client, server := r.pair()
		for _, c := range []*net.TCPConn{client, server} {
			all.Go(func() { c.Write(data[:size]); c.CloseWrite() })
			all.Go(func() { r.endsWith(c, data[:size]) })
		}
	}
	all.Wait()
	for range sizes {
		<-r.ended
	}
}

// A client that doesn't read stops its server, but neither the other direction nor other pairs.
func TestBackPressure(t *testing.T) {
	for _, size := range []int{1000, 1 << 20} { // copied, spliced
		r := newRig(t, "127.0.0.1")
		r.pump.Loops = 1
		client, server := r.serve(nil).pair()
		var sent []byte
		for data, err := noise(size), error(nil); err == nil; {
			if len(sent) > 200<<20 {
				t.Fatal("the server is never stopped")
			}
			var n int
			server.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
			n, err = server.Write(data)
			sent = append(sent, data[:n]...)
		}
		r.passes(client, server, "the other direction")
		r.pair()
		server.Close()
		r.endsWith(client, sent)
	}
}

func TestBulkDoesNotStarveOthers(t *testing.T) {
	r := newRig(t, "127.0.0.1")
	r.pump.Loops = 1
	from, to := r.serve(nil).pair()
	go io.Copy(io.Discard, to)
	go func() {
		for data, err := noise(1<<20), error(nil); err == nil; {
			_, err = from.Write(data)
		}
	}()
	client, server := r.pair()
	for range 20 {
		r.passes(client, server, "small")
	}
}

func TestUrgentDataStopsNothing(t *testing.T) {
	r := newRig(t, "127.0.0.1").serve(nil)
	client, server := r.pair()
	data := noise(2 << 20)
	go func() {
		client.Write(data)
		must(client.SyscallConn()).Write(func(fd uintptr) bool {
			return unix.Send(int(fd), []byte("!"), unix.MSG_OOB) != unix.EAGAIN
		})
		client.Write(data)
		client.CloseWrite()
	}()
	r.endsWith(server, bytes.Repeat(data, 2))
}

func TestHeaderPrecedesEarlyBytes(t *testing.T) {
	r := newRig(t, "127.0.0.1")
	client := r.dial()
	client.Write([]byte("early"))
	client.CloseWrite()
	r.serve(func(c Client, route *Route) { route.Header = []byte(c.From.String() + c.To().String()) })
	r.endsWith(r.keep(r.server.Accept()), []byte(client.LocalAddr().String()+r.port.Addr().String()+"early"))
}

func TestRefusedClientIsClosed(t *testing.T) {
	r := newRig(t, "127.0.0.1").serve(func(_ Client, route *Route) { *route = Route{} })
	r.endsWith(r.dial(), nil)
}

func TestUnreachedServerDiverts(t *testing.T) {
	for want, breakServer := range map[error]func(*rig){
		syscall.ECONNREFUSED: func(r *rig) { r.server.Close() },
		os.ErrDeadlineExceeded: func(r *rig) { // the kernel drops handshakes while the queue is full
			must(r.server.SyscallConn()).Control(func(fd uintptr) { unix.Listen(int(fd), 0) })
			r.keep(net.Dial("tcp", r.server.Addr().String()))
		},
	} {
		r := newRig(t, "127.0.0.1")
		breakServer(r)
		client := r.dial()
		client.Write([]byte("early"))
		r.serve(func(_ Client, route *Route) { route.Header = []byte("header") })
		d := <-r.diverted
		defer d.conn.Close()
		if !errors.Is(d.err, want) || string(d.read) != "early" || r.connected.Load() != 0 {
			t.Errorf("%v, %q; want %v", d.err, d.read, want)
		}
		if d.conn.RemoteAddr().String() != client.LocalAddr().String() ||
			d.conn.LocalAddr().String() != client.RemoteAddr().String() {
			t.Errorf("from %v to %v", d.conn.RemoteAddr(), d.conn.LocalAddr())
		}
		d.conn.CloseWrite()
		r.endsWith(client, nil)
		r.passes(client, d.conn, "later")
	}
}

func TestSlowHandshake(t *testing.T) {
	r := newRig(t, "127.0.0.1")
	must(r.server.SyscallConn()).Control(func(fd uintptr) { unix.Listen(int(fd), 0) })
	r.keep(net.Dial("tcp", r.server.Addr().String())) // fills the queue
	r.dial().Write([]byte("early"))
	r.serve(nil)
	for waits := false; !waits; {
		r.inLoops(func(l *loop) {
			if e := l.young.Front(); e != nil {
				e.Value.(*pair).since, waits = time.Now().Add(time.Minute), true
			}
		})
	}
	r.keep(r.server.Accept())
	r.reads(r.keep(r.server.Accept()), "early") // after the kernel has repeated its SYN
}

func TestJoin(t *testing.T) {
	r := newRig(t, "127.0.0.1").serve(func(_ Client, route *Route) { route.Server = netip.AddrPort{} })
	client := r.dial()
	near, server := r.keep(net.Dial("tcp", r.server.Addr().String())), r.keep(r.server.Accept())
	var toClient, toServer atomic.Int64
	if err := r.pump.Join((<-r.diverted).conn, near, &toClient, &toServer, nil, r.Ended); err != nil {
		t.Fatal(err)
	}
	data := noise(4 << 20)
	go func() { server.Write(data); server.CloseWrite() }()
	r.endsWith(client, data)
	r.passes(client, server, "thanks")
	client.Close()
	if <-r.ended; toClient.Load() != int64(len(data)) || toServer.Load() != 6 {
		t.Errorf("counted %d and %d", toClient.Load(), toServer.Load())
	}
}

func TestOptionsAndSpreading(t *testing.T) {
	r := newRig(t, "127.0.0.1").serve(nil)
	for range 10 {
		r.pair()
	}
	r.age()
	r.inLoops(func(l *loop) {
		sockets := 0
		for _, w := range l.watched {
			if _, ok := w.handler.(*side); !ok {
				continue
			}
			sockets++
			if must(unix.GetsockoptInt(w.fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE)) != 1 ||
				must(unix.GetsockoptInt(w.fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE)) != 15 ||
				must(unix.GetsockoptInt(w.fd, unix.IPPROTO_TCP, unix.TCP_NODELAY)) != 1 {
				t.Error("a socket lacks keep-alives or TCP_NODELAY")
			}
		}
		if sockets < 8 {
			t.Errorf("a loop has %d of 20 sockets", sockets)
		}
	})
}

func descriptors() int { return len(must(os.ReadDir("/proc/self/fd"))) }

func TestPairsOutliveServeButNotClose(t *testing.T) {
	r := newRig(t, "127.0.0.1")
	before := descriptors()
	client, server := r.serve(nil).pair()
	r.stop()
	late := r.dial()
	r.passes(late, r.keep(r.port.Accept()), "for the next process")
	r.passes(client, server, "still open")
	if r.pump.Close(); len(r.ended) != 1 {
		t.Error("Close has returned before the pair ended")
	}
	r.endsWith(client, nil)
	r.endsWith(server, nil)
	if n := descriptors() - before; n != 4 {
		t.Errorf("%d more descriptors, of which the test has 4", n)
	}
	if err := r.pump.Join(client, server, nil, nil, nil, nil); !errors.Is(err, net.ErrClosed) {
		t.Errorf("joined after Close: %v", err)
	}
}

func TestWithoutDescriptors(t *testing.T) {
	r := newRig(t, "127.0.0.1")
	r.pump.Start()
	client, spare := r.dial(), must(unix.Dup(0))
	var limit unix.Rlimit
	unix.Getrlimit(unix.RLIMIT_NOFILE, &limit)
	unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: uint64(descriptors() + 20), Max: limit.Max})
	defer unix.Setrlimit(unix.RLIMIT_NOFILE, &limit)
	for fd, err := unix.Dup(0); err == nil; fd, err = unix.Dup(0) {
		defer unix.Close(fd)
	}
	r.serve(nil)
	for paused := false; !paused; {
		r.inLoops(func(l *loop) {
			for _, w := range l.watched {
				paused = paused || w.events == 0
			}
		})
	}
	unix.Close(spare) // enough for the client, but not for its server
	d := <-r.diverted
	defer d.conn.Close()
	if !errors.Is(d.err, syscall.EMFILE) {
		t.Errorf("diverted for %v", d.err)
	}
	if err := r.pump.Join(d.conn, client, nil, nil, nil, nil); !errors.Is(err, syscall.EMFILE) {
		t.Errorf("joined: %v", err)
	}
	r.passes(client, d.conn, "both are still open")
}
