package copier

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"
)

const (
	protocol = "orch-copier/1"
	window   = 1024    // entries that the source may list ahead of their bodies
	maxFrame = 1 << 20 // bytes
)

// maxPeerError is how many bytes of the other side's error are kept.
const maxPeerError = 8 << 10

// entriesPerFlush is how many entries or answers a side buffers at most, so that the other can work meanwhile.
const entriesPerFlush = 128

// farewellTimeout is how long a side that has failed waits for the other to learn why. Tests lengthen it.
var farewellTimeout = 2 * time.Second

// A frame is a byte for its kind, four for its length, and its fields.
type kind byte

const (
	kindHello    kind = iota + 1 // source: protocol, last, boot id; target: protocol, key of the hashes
	kindError                    // either side: text
	kindProgress                 // source, at any time: the size and the number of files, or zeros while it is busy

	// The source lists its tree, and the target answers each of these in order.
	kindEntry // name, inode; the entries of a folder follow it
	kindLeave // the end of a folder; that of the top folder ends the list

	kindSkip   // answer: no body
	kindTurn   // answer: an empty body, which tells the target when the earlier ones are complete
	kindHashes // first block, hashes; any number of them precede kindWant
	kindWant   // answer: the body

	// The source sends the bodies in the same order.
	kindData  // offset, whether pages of zeros are holes, bytes
	kindHole  // from, to
	kindAttrs // ends a body: settled, size, attributes
	kindNone  // the body is empty, or the file has vanished

	kindFinish // source: how many files changed while they were read
	kindDone   // target: all is on disk
)

// errMalformed is the start of all errors about what the other side sent.
var errMalformed = errors.New("the copy's stream is malformed")

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errMalformed, fmt.Sprintf(format, args...))
}

// PeerError is a failure that the other side of a pass has reported.
type PeerError struct {
	Side string // "source" or "target"
	Text string
}

func (e *PeerError) Error() string { return "on the " + e.Side + ": " + e.Text }

// StreamError is a failure of the stream itself, so another pass may succeed.
type StreamError struct{ err error }

// Unwrap returns the stream's own error.
func (e *StreamError) Unwrap() error { return e.err }

func (e *StreamError) Error() string {
	return "the connection ended before the copy was complete: " + e.err.Error()
}

// conn carries frames. One goroutine at a time reads, and any may write.
type conn struct {
	stream io.ReadWriteCloser
	peer   string // "source" or "target"
	in     *bufio.Reader
	frame  []byte

	// writing is the lock of out. It is held while the stream blocks, and testing/synctest would stop its clock
	// for a goroutine that waits for a sync.Mutex.
	writing chan struct{}
	out     *bufio.Writer
}

func newConn(stream io.ReadWriteCloser, peer string) *conn {
	const size = 64 << 10
	in, out := bufio.NewReaderSize(stream, size), bufio.NewWriterSize(stream, size)
	return &conn{stream: stream, peer: peer, in: in, writing: make(chan struct{}, 1), out: out}
}

// read returns the next frame, which is valid until the next call.
func (c *conn) read() (kind, *decoder, error) {
	var head [5]byte
	if _, err := io.ReadFull(c.in, head[:]); err != nil {
		return 0, nil, &StreamError{err}
	}
	k, size := kind(head[0]), binary.LittleEndian.Uint32(head[1:])
	if k < kindHello || k > kindDone || size > maxFrame {
		return 0, nil, malformed("a frame of kind %d and %d bytes", k, size)
	}
	if int(size) > cap(c.frame) {
		c.frame = make([]byte, max(size, chunkSize+64)) // Any frame of data fits, with its other fields.
	}
	if _, err := io.ReadFull(c.in, c.frame[:size]); err != nil {
		return 0, nil, &StreamError{err}
	}
	if k == kindError {
		return 0, nil, &PeerError{c.peer, string(c.frame[:min(size, maxPeerError)])}
	}
	return k, &decoder{rest: c.frame[:size]}, nil
}

// expect returns the next frame if it has the given kind.
func (c *conn) expect(want kind) (*decoder, error) {
	k, d, err := c.read()
	if err == nil && k != want {
		err = malformed("a frame of kind %d instead of %d", k, want)
	}
	if err == nil && k == kindHello {
		if name := d.text(); name != protocol {
			err = fmt.Errorf("the %s speaks %.40q instead of %q; run the same version of orch on both nodes", c.peer,
				name, protocol)
		}
	}
	return d, err
}

func (c *conn) write(k kind, fields encoder, data ...byte) error {
	c.writing <- struct{}{}
	defer func() { <-c.writing }()
	head := [5]byte{byte(k)}
	binary.LittleEndian.PutUint32(head[1:], uint32(len(fields)+len(data)))
	c.out.Write(head[:])
	c.out.Write(fields)
	if _, err := c.out.Write(data); err != nil { // A bufio.Writer keeps its first error.
		return &StreamError{err}
	}
	return nil
}

func (c *conn) flush() error {
	c.writing <- struct{}{}
	defer func() { <-c.writing }()
	if err := c.out.Flush(); err != nil {
		return &StreamError{err}
	}
	return nil
}
