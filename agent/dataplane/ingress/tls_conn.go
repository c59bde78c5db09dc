package ingress

import (
	"crypto/tls"
	"encoding/binary"
	"errors"
	"syscall"

	"orch/agent/dataplane/rules"
)

// maxPlaintext is the maximum size in bytes of what one TLS record holds (RFC 8446, section 5.1).
const maxPlaintext = 16 << 10

// secured is a client's connection with TLS. Like one without, it holds no buffer while it is idle. Only one goroutine
// may read from it at a time.
type secured struct {
	*tls.Conn
	wire *wire
	peer *rules.Peer // nil: the client wasn't asked for a certificate
	rest rest        // of a record that was read only in part
}

// newSecured returns the server's side of a TLS connection, of which some bytes were already read: less than a chunk.
func newSecured(c socket, read []byte, config *tls.Config) (*secured, error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return nil, err
	}
	w := &wire{socket: c, direct: newRawSocket(raw)}
	if len(read) > 0 {
		b := chunks.Get().(*[chunk]byte)
		w.rest = rest{in: b, to: copy(b[:], read)}
	}
	return &secured{Conn: tls.Server(w, config), wire: w}, nil
}

// SyscallConn implements syscall.Conn by the connection below TLS.
func (s *secured) SyscallConn() (syscall.RawConn, error) { return s.wire.SyscallConn() }

// CloseWrite ends the stream to the client, and that half of the connection.
func (s *secured) CloseWrite() error {
	return errors.Join(s.Conn.CloseWrite(), s.wire.CloseWrite())
}

// Read implements net.Conn. It always takes a whole record from the tls.Conn, and keeps what doesn't fit into p. A
// tls.Conn doesn't show whether it has buffered data, so next would wait on an empty socket for a request that has
// already arrived.
func (s *secured) Read(p []byte) (int, error) {
	if !s.rest.hasData() {
		if len(p) >= maxPlaintext {
			return s.Conn.Read(p)
		}
		b := chunks.Get().(*[chunk]byte)
		n, err := s.Conn.Read(b[:])
		s.rest = rest{in: b, to: n}
		if n == 0 {
			s.rest.release()
			return 0, err
		}
	}
	return s.rest.take(p, len(p)), nil
}

// hasBuffered reports whether there is something to read that has already left the socket.
func (s *secured) hasBuffered() bool { return s.rest.hasData() || s.wire.rest.hasData() }

// next waits for data, calls begun, and reads it into a buffer from chunks. At the end of the connection n is 0 and b
// nil.
func (s *secured) next(begun func()) (b *[chunk]byte, n int, err error) {
	if !s.rest.hasData() {
		if err := s.wire.fill(); err != nil {
			return nil, 0, ignoreEOF(err)
		}
	}
	begun() // the rest of a record may take long
	b = chunks.Get().(*[chunk]byte)
	n, err = s.Read(b[:])
	if n > 0 {
		return b, n, nil
	}
	chunks.Put(b)
	return nil, 0, ignoreEOF(err)
}

// wire is the TCP connection below TLS. It returns the header of a record and its content one by one, so that the
// tls.Conn reads nothing beyond the current record: what has arrived after that stays here, or in the socket.
type wire struct {
	socket
	direct  *rawSocket
	rest    rest
	header  [5]byte // of the record; its last two bytes are the size of the content (RFC 8446, section 5.1)
	known   int     // how many bytes of header were read
	content int     // bytes that are left of the record's content
	hello   *hello  // during the handshake, if the port's rules depend on the host name
}

// fill waits until there is something to read, without a buffer. At the end of the connection it returns io.EOF.
func (w *wire) fill() error {
	if w.rest.hasData() {
		return nil
	}
	b, n, err := w.direct.next()
	if err == nil {
		w.rest = rest{in: b, to: n}
	}
	return err
}

// Read implements net.Conn.
func (w *wire) Read(p []byte) (int, error) {
	h := w.hello
	if h == nil || h.hasName {
		return w.readRecord(p)
	}
	// Until the host name is known, a task may turn out to terminate the connection, so everything is kept for replay.
	isFirstRead := h.read == nil
	if isFirstRead {
		if err := w.answerPostgres(); err != nil {
			return 0, err
		}
	}
	n, err := w.readRecord(p)
	h.read = append(h.read, p[:n]...)
	return n, err
}

// Write implements net.Conn.
func (w *wire) Write(p []byte) (int, error) {
	if w.hello != nil && w.hello.isMuted {
		return len(p), nil
	}
	return w.direct.Write(p)
}

// readRecord reads no further than the end of the current record's header or content.
func (w *wire) readRecord(p []byte) (int, error) {
	if err := w.fill(); err != nil {
		return 0, err
	}
	if w.content > 0 {
		n := w.rest.take(p, w.content)
		w.content -= n
		return n, nil
	}
	n := w.rest.take(p, len(w.header)-w.known)
	copy(w.header[w.known:], p[:n])
	w.known += n
	if w.known == len(w.header) {
		w.known = 0
		w.content = int(binary.BigEndian.Uint16(w.header[3:]))
	}
	return n, nil
}

// rest is the unread part of a buffer from chunks, which goes back there when nothing is left.
type rest struct {
	in       *[chunk]byte // nil: nothing is left
	from, to int
}

func (r *rest) hasData() bool { return r.in != nil }

// take moves up to most bytes to p.
func (r *rest) take(p []byte, most int) int {
	n := copy(p[:min(len(p), most)], r.in[r.from:r.to])
	r.from += n
	if r.from == r.to {
		r.release()
	}
	return n
}

func (r *rest) release() {
	chunks.Put(r.in)
	*r = rest{}
}
