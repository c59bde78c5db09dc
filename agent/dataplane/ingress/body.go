package ingress

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"strconv"

	"golang.org/x/net/http/httpguts"

	"orch/agent/dataplane/pump"
	"orch/agent/dataplane/rules"
)

// framing is how the end of a body is determined.
type framing struct {
	ends   bodyEnd
	length int64 // with byLength
}

type bodyEnd int

const (
	byLength bodyEnd = iota // after Content-Length bytes
	byChunks                // with an empty chunk
	byClose                 // with the connection
)

func (f framing) isEmpty() bool { return f == framing{} }

const maxTrailers = 64 << 10 // bytes

// maxOutBuffer is how many bytes are collected for one write, and the largest such buffer that is reused.
const maxOutBuffer = 2 * smallHead

// errMalformed means that a body has invalid chunks.
var errMalformed = errors.New("invalid chunked body")

// writeError is an error on writing a body to its receiver. copyUntilClose and splice can't return it, because one call
// both reads and writes there. For their errors, handleIncompleteBody looks whether the client is gone.
type writeError struct{ error }

// bodyCopier copies the body of a request or response from one side of the proxy to the other.
// Small bodies are sent with one write, and nothing is held back while waiting for more.
type bodyCopier struct {
	from         net.Conn
	in           *bufio.Reader // of from
	to           io.Writer
	out          []byte       // to be written before the next wait
	hasWritten   bool         // out was flushed; a response starts with its head in out, so it has begun
	stripsChunks bool         // write the content of chunks only, for an HTTP/1.0 client
	onAllRead    func()       // if set, called when everything was read, before the last part is written
	requiresCRLF bool         // require CRLF: another proxy before this one may not take a bare LF for an end
	maxSize      int64        // maximum size of a chunked body's content; 0: no limit
	count        *byteCounter // of the content

	rule *rules.Rule // of a request, if it has one
}

// copy writes out, and then the body. It leaves the last part in out if that is small, for the
// caller to flush after it has handled the end of the sender's message.
func (p *bodyCopier) copy(body framing) error {
	switch body.ends {
	case byLength:
		return p.copyBytes(body.length, true)
	case byChunks:
		err := p.copyChunks()
		if err == nil {
			p.notifyAllRead()
		}
		return err
	}
	return p.copyUntilClose()
}

// copyUntilClose copies a body that ends with its connection, which only a response can have.
func (p *bodyCopier) copyUntilClose() error {
	if err := p.flush(); err != nil {
		return err
	}
	n, err := io.Copy(p.to, p.in)
	p.count.add(int(n))
	return err
}

func (p *bodyCopier) notifyAllRead() {
	if p.onAllRead != nil {
		p.onAllRead()
	}
}

func (p *bodyCopier) flush() error {
	if len(p.out) == 0 {
		return nil
	}
	p.hasWritten = true
	_, err := p.to.Write(p.out)
	p.out = p.out[:0]
	if err != nil {
		return writeError{err}
	}
	return nil
}

// copyBytes copies n bytes. Those that are already buffered are written together with what
// follows. endsBody is false for a chunk.
func (p *bodyCopier) copyBytes(n int64, endsBody bool) error {
	for n > 0 && p.in.Buffered() > 0 {
		b, _ := p.in.Peek(int(min(int64(p.in.Buffered()), n)))
		if len(p.out)+len(b) > maxOutBuffer {
			if err := p.flush(); err != nil {
				return err
			}
		}
		p.out = append(p.out, b...)
		_, _ = p.in.Discard(len(b))
		p.count.add(len(b))
		n -= int64(len(b))
	}
	if n == 0 {
		if endsBody {
			p.notifyAllRead()
		}
		return nil
	}
	if err := p.flush(); err != nil {
		return err
	}
	if to, isSocket := p.to.(*pump.Conn); isSocket && n > bulkAfter*chunk {
		return p.splice(to, n)
	}
	return p.copyUnbuffered(n, endsBody)
}

// splice copies n bytes to a client without TLS. The kernel moves them itself if the sender is a plain socket, too.
// Only responses get here, because a request is written to its upload's sink. So there is no onAllRead to call.
func (p *bodyCopier) splice(to *pump.Conn, n int64) error {
	copied, err := to.ReadFrom(io.LimitReader(p.from, n))
	p.count.add(int(copied))
	if err == nil && copied < n {
		return io.ErrUnexpectedEOF
	}
	return err
}

// copyUnbuffered copies n bytes in larger reads than p.in allows. Both p.in and p.out must be empty.
func (p *bodyCopier) copyUnbuffered(n int64, endsBody bool) error {
	b := chunks.Get().(*[chunk]byte)
	defer chunks.Put(b)
	for n > 0 {
		got, err := p.from.Read(b[:min(int64(chunk), n)])
		p.count.add(got)
		n -= int64(got)
		if n == 0 && endsBody {
			p.notifyAllRead()
		}
		if n == 0 && got <= smallHead {
			p.out = append(p.out, b[:got]...) // a small last part shares a write with what follows
			return nil
		}
		if _, broken := p.to.Write(b[:got]); broken != nil {
			return writeError{broken}
		}
		if err != nil && n > 0 {
			return unexpectedEOF(err)
		}
	}
	return nil
}

// readLine returns the next line without its end.
func (p *bodyCopier) readLine() ([]byte, error) {
	if b, _ := p.in.Peek(p.in.Buffered()); bytes.IndexByte(b, '\n') < 0 {
		if err := p.flush(); err != nil { // the next line may take a while
			return nil, err
		}
	}
	b, err := p.in.ReadSlice('\n')
	switch {
	case errors.Is(err, bufio.ErrBufferFull):
		return nil, errMalformed
	case err != nil:
		return nil, unexpectedEOF(err)
	case p.requiresCRLF && !bytes.HasSuffix(b, crlf):
		return nil, errMalformed
	}
	b, _ = cutLine(b)
	return b, nil
}

// copyChunks copies a chunked body with its trailers (RFC 9112, section 7.1).
func (p *bodyCopier) copyChunks() error {
	left := p.maxSize
	for {
		b, err := p.readLine()
		if err != nil {
			return err
		}
		size, extension, ok := chunkSize(b)
		if !ok {
			return errMalformed
		}
		left -= size
		if p.maxSize > 0 && left < 0 {
			return errBodySize
		}
		if !p.stripsChunks {
			p.out = append(append(strconv.AppendInt(p.out, size, 16), extension...), crlf...)
		}
		if size == 0 {
			return p.copyTrailers()
		}
		if err := p.copyBytes(size, false); err != nil {
			return err
		}
		if b, err = p.readLine(); err != nil {
			return err
		}
		if len(b) > 0 {
			return errMalformed // the chunk is longer than its size says
		}
		if !p.stripsChunks {
			p.out = append(p.out, crlf...)
		}
	}
}

// isTrailer reports whether a field may follow a body. Those that concern a proxy or the request's rule would come too
// late, and some servers merge trailers into the header. HTTP itself forbids some more (RFC 9110, section 6.5.1).
func isTrailer(name []byte, rule *rules.Rule) bool {
	f, _ := fieldOf(name)
	return f == otherField && !rule.Reserves(name) && httpguts.ValidTrailerHeader(string(name))
}

// copyTrailers copies the fields that may follow the last chunk.
func (p *bodyCopier) copyTrailers() error {
	size := 0
	for {
		b, err := p.readLine()
		if err != nil {
			return err
		}
		size += len(b)
		if size > maxTrailers {
			return errMalformed
		}
		if len(b) > 0 {
			name, _, ok := splitField(b)
			if !ok {
				return errMalformed
			}
			if !isTrailer(name, p.rule) {
				continue
			}
		}
		if !p.stripsChunks {
			p.out = append(append(p.out, b...), crlf...)
		}
		if len(b) == 0 {
			return nil
		}
	}
}

// chunkSize parses the line before a chunk. Old servers pad the size with spaces, which aren't
// part of the extension.
func chunkSize(b []byte) (size int64, extension []byte, ok bool) {
	digits := 0
	for digits < len(b) && hexadecimal[b[digits]] {
		digits++
	}
	n, err := strconv.ParseInt(string(b[:digits]), 16, 63)
	extension = bytes.TrimLeft(b[digits:], " \t")
	isValidExtension := len(extension) == 0 || (extension[0] == ';' && isPrintable(extension))
	return n, extension, err == nil && isValidExtension
}

// unexpectedEOF returns the error for a connection that ends before its body does.
func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
