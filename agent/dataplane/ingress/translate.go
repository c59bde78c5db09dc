package ingress

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// Most tasks only speak HTTP/1. Requests of HTTP/2 clients for them are translated by net/http
// and then, through a socket pair, served like any other HTTP/1 request. So only one
// implementation speaks HTTP/1 to tasks.

// errOnlyHTTP1 means that a task only speaks HTTP/1.
var errOnlyHTTP1 = errors.New("the task speaks HTTP/1 only")

// schemeField tells http1 the scheme of the translator's client, which a sticky cookie depends on. Tasks don't get it.
const schemeField = "X-Orch-Scheme"

// translator forwards requests to HTTP/1 tasks. It closes its socket pair after a response that may lack a body.
// net/http returns such a connection to its pool before it delivers the response. If the client left at that moment,
// net/http would close the connection, and so fail another client's request that has already taken it.
type translator struct {
	http.Transport
	http1 *http1
}

// newTranslator returns a translator that serves until conns ends.
func newTranslator(conns context.Context, f *frontend, m *mirror) *translator {
	t := &translator{http1: newHTTP1(conns, f, m)}
	t.http1.isTranslator = true
	t.MaxIdleConnsPerHost = maxIdlePerTask
	t.IdleConnTimeout = poolIdleTimeout
	t.DisableCompression = true
	t.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		to := routeOf(ctx).backend // connections aren't shared between backends: see http2.translate
		here, there, err := socketPair()
		if err != nil {
			return nil, err
		}
		t.http1.active.Go(func() { t.http1.connection(there, "", nil, to) })
		return here, nil
	}
	return t
}

// end returns once no request is in flight.
func (t *translator) end() {
	t.CloseIdleConnections()
	t.http1.end()
}

// hiddenFields pass net/http under another name. It would add Cache-Control to a response with Pragma, and fail one
// that announces a forbidden trailer.
var hiddenFields = []string{"Pragma", "Trailer"}

const hiddenPrefix = "X-Orch-Hidden-"

// hideFields renames the hiddenFields of a response to the translator.
func (r *response) hideFields() {
	for i, line := range r.lines {
		name, _, _ := bytes.Cut(line, colon)
		if slices.ContainsFunc(hiddenFields, func(hidden string) bool { return equalFold(name, hidden) }) {
			r.lines[i] = append([]byte(hiddenPrefix), line...)
		}
	}
}

// revealFields undoes hideFields.
func revealFields(h http.Header) {
	for _, name := range hiddenFields {
		if values := h[hiddenPrefix+name]; values != nil {
			h[name] = values
			delete(h, hiddenPrefix+name)
		}
	}
}

func socketPair() (a, b socket, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	a, errA := socketOf(fds[0])
	b, errB := socketOf(fds[1])
	if errB != nil {
		if errA == nil {
			a.Close()
		}
		return nil, nil, errB
	}
	if errA != nil {
		b.Close()
		return nil, nil, errA
	}
	return a, b, nil
}

// socketOf takes over the descriptor of a Unix socket, even if it fails.
func socketOf(fd int) (socket, error) {
	f := os.NewFile(uintptr(fd), "")
	defer f.Close() // FileConn duplicates it
	c, err := net.FileConn(f)
	if err != nil {
		return nil, err
	}
	return c.(*net.UnixConn), nil
}
