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
	ends   int
	length int64 // with byLength
}

const (
	byLength = iota
	byChunks
	byClose
)

func (f framing) empty() bool { return f == framing{} }

const mostTrailers = 64 << 10 // bytes

// errMalformed means that a body has invalid chunks.
var errMalformed = errors.New("invalid chunked body")

// unwritten is an error on writing a body to its receiver.
type unwritten struct{ error }

// passage copies the body of a request or response from one side of the proxy to the other.
// Small bodies are sent with one write, and nothing is held back while waiting for more.
type passage struct {
	from  net.Conn
	in    *bufio.Reader // of from
	to    io.Writer
	out   []byte // to be written before the next wait
	wrote bool   // something was written
	bare  bool   // write the content of chunks only, for an HTTP/1.0 client
	read  func() // if set, called when everything was read, before the last part is written
	exact bool   // require CRLF: another proxy before this one may not take a bare LF for an end
	most  int64  // maximum size of a chunked body's content; 0: no limit
	count *tally // of the content

	rule *rules.Rule // of a request, if it has one
}

// copy writes out, and then the body. It leaves the last part in out if that is small, for the
// caller to flush after it has handled the end of the sender's message.
func (p *passage) copy(body framing) error {
	switch body.ends {
	case byLength:
		return p.bytes(body.length, true)
	case byChunks:
		err := p.chunks()
		if err == nil {
			p.ended()
		}
		return err
	}
	if err := p.flush(); err != nil {
		return err
	}
	n, err := io.Copy(p.to, p.in)
	p.count.add(int(n))
	return err
}

func (p *passage) ended() {
	if p.read != nil {
		p.read()
	}
}

func (p *passage) flush() error {
	if len(p.out) == 0 {
		return nil
	}
	p.wrote = true
	_, err := p.to.Write(p.out)
	p.out = p.out[:0]
	if err != nil {
		return unwritten{err}
	}
	return nil
}

// bytes copies n bytes. Those that are already buffered are written together with what
// follows. all means that the body ends there.
func (p *passage) bytes(n int64, all bool) error {
	for n > 0 && p.in.Buffered() > 0 {
		b, _ := p.in.Peek(int(min(int64(p.in.Buffered()), n)))
		if len(p.out)+len(b) > 2*smallHead {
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
		if all {
			p.ended()
		}
		return nil
	}
	if err := p.flush(); err != nil {
		return err
	}
	if n > bulkAfter*chunk {
		if to, ok := p.to.(*pump.Conn); ok {
			took, err := to.ReadFrom(io.LimitReader(p.from, n))
			p.count.add(int(took))
			if err == nil && took < n {
				err = io.ErrUnexpectedEOF
			}
			return err
		}
	}
	b := chunks.Get().(*[chunk]byte)
	defer chunks.Put(b)
	for n > 0 {
		got, err := p.from.Read(b[:min(int64(chunk), n)])
		p.count.add(got)
		if n -= int64(got); n == 0 && all {
			p.ended()
		}
		if n == 0 && got <= smallHead {
			p.out = append(p.out, b[:got]...)
			return nil
		}
		if _, broken := p.to.Write(b[:got]); broken != nil {
			return unwritten{broken}
		}
		if err != nil && n > 0 {
			return early(err)
		}
	}
	return nil
}

// line returns the next line without its end.
func (p *passage) line() ([]byte, error) {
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
		return nil, early(err)
	case p.exact && !bytes.HasSuffix(b, crlf):
		return nil, errMalformed
	}
	b, _ = cutLine(b)
	return b, nil
}

func (p *passage) chunks() error {
	for left := p.most; ; {
		b, err := p.line()
		if err != nil {
			return err
		}
		size, extension, ok := chunkSize(b)
		if !ok {
			return errMalformed
		}
		if left -= size; p.most > 0 && left < 0 {
			return errBodySize
		}
		if !p.bare {
			p.out = append(append(strconv.AppendInt(p.out, size, 16), extension...), crlf...)
		}
		if size == 0 {
			return p.trailers()
		}
		if err := p.bytes(size, false); err != nil {
			return err
		}
		if b, err = p.line(); err != nil {
			return err
		}
		if len(b) > 0 {
			return errMalformed
		}
		if !p.bare {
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

// trailers copies the fields that may follow the last chunk.
func (p *passage) trailers() error {
	for size := 0; ; {
		b, err := p.line()
		if err != nil {
			return err
		}
		if size += len(b); size > mostTrailers {
			return errMalformed
		}
		if len(b) > 0 {
			name, _, ok := header(b)
			if !ok {
				return errMalformed
			}
			if !isTrailer(name, p.rule) {
				continue
			}
		}
		if !p.bare {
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
	return n, extension, err == nil && printable(extension) && (len(extension) == 0 || extension[0] == ';')
}

// early returns the error for a connection that ends before its body does.
func early(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
