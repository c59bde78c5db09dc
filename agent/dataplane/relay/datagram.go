package relay

import (
	"encoding/binary"
	"io"
	"net"
	"net/http"
)

// Datagrams are sent through a stream one after the other, each preceded by its length: two
// bytes, big-endian.

const maxDatagram = 65535

func writeDatagram(w io.Writer, b []byte) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint16(make([]byte, 0, 2+len(b)), uint16(len(b))), b...))
	return err
}

// readDatagram reads a datagram into b, which must hold maxDatagram bytes.
func readDatagram(r io.Reader, b []byte) (int, error) {
	var head [2]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, err
	}
	n := int(binary.BigEndian.Uint16(head[:]))
	return io.ReadFull(r, b[:n])
}

// forwardDatagrams forwards datagrams in both directions until the other end closes the stream.
func forwardDatagrams(w http.ResponseWriter, r *http.Request, control *http.ResponseController, c net.Conn) {
	back := make(chan struct{})
	go func() { // ends with c
		defer close(back)
		b := make([]byte, maxDatagram)
		for {
			n, err := c.Read(b)
			if err != nil && n == 0 {
				return
			}
			if writeDatagram(pieces{w, control}, b[:n]) != nil {
				return
			}
		}
	}()
	b := make([]byte, maxDatagram)
	for {
		n, err := readDatagram(r.Body, b)
		if err != nil {
			break
		}
		_, _ = c.Write(b[:n]) // lost, as any datagram may be
	}
	c.Close()
	<-back
}

// datagramConn is a stream of datagrams as a connection: each Read and Write is one.
type datagramConn struct{ *conn }

func (d datagramConn) Read(b []byte) (int, error) {
	whole := b
	if len(whole) < maxDatagram {
		whole = make([]byte, maxDatagram)
	}
	n, err := readDatagram(d.conn, whole)
	if err != nil {
		return 0, err
	}
	return copy(b, whole[:n]), nil
}

func (d datagramConn) Write(b []byte) (int, error) {
	if err := writeDatagram(d.conn, b); err != nil {
		return 0, err
	}
	return len(b), nil
}
