package ingress

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
)

// A task, here net/http, reads the same request as we do, and nothing is left over that could be
// taken for another request.
func FuzzRequest(f *testing.F) {
	for _, c := range exchangeCases(f) {
		if len(c.client) < 4000 { // longer ones take too long
			f.Add([]byte(c.client))
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		size := headSize(b, 0)
		var r request
		if size == 0 || r.parse(b[:size]) != nil {
			return
		}
		out := r.write(nil, &route{from: client{"192.0.2.1", "http"}})
		if headSize(out, 0) != len(out) || bytes.Count(out, []byte("\n")) != bytes.Count(out, crlf) {
			t.Fatalf("%q became %q, which isn't one head", b, out)
		}
		theirs, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(out)))
		if err != nil {
			return // for example a target that net/url refuses: that is up to the task
		}
		from := theirs.Header["X-Forwarded-For"]
		if theirs.Method != string(r.method) || theirs.RequestURI != string(r.target) ||
			theirs.Host != string(r.authority) && theirs.URL.Host == "" ||
			len(theirs.TransferEncoding) > 0 != (r.body.ends == byChunks) ||
			r.body.ends == byLength && theirs.ContentLength != r.body.length ||
			len(from) != 1 || from[0] != "192.0.2.1" {
			t.Fatalf("%q became %q, which is read as %v", b, out, theirs)
		}
		var again request
		if refused := again.parse(out); refused != nil || again.body != r.body {
			t.Fatalf("%q became %q, which is refused: %v", b, out, refused)
		}
	})
}

// A client, here net/http, finds the same end of a response as we do.
func FuzzResponse(f *testing.F) {
	for _, c := range exchangeCases(f) {
		if len(c.task) < 4000 {
			f.Add([]byte(c.task), strings.HasPrefix(c.client, "HEAD"))
		}
	}
	f.Fuzz(func(t *testing.T, b []byte, head bool) {
		size := headSize(b, 0)
		var r response
		if size == 0 || r.parse(b[:size], head) != "" || r.status < 200 {
			return
		}
		out := append(r.write(nil), crlf...)
		method := http.MethodGet
		if head {
			method = http.MethodHead
		}
		theirs, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(out)), &http.Request{Method: method})
		if err != nil {
			t.Fatalf("%q became %q: %v", b, out, err)
		}
		chunked := len(theirs.TransferEncoding) > 0
		switch {
		case theirs.StatusCode != r.status, headSize(out, 0) != len(out):
		case head, r.status == http.StatusNoContent, r.status == http.StatusNotModified:
			return
		case r.body.ends == byChunks && chunked,
			r.body.ends == byLength && !chunked && theirs.ContentLength == r.body.length,
			r.body.ends == byClose && !chunked && theirs.ContentLength < 0:
			return
		}
		t.Fatalf("%q became %q, which is read as %v, not %+v", b, out, theirs, r)
	})
}

// over is a connection that its other end has closed.
type over struct{ net.Conn }

func (over) Read([]byte) (int, error) { return 0, io.EOF }

// A forwarded chunked body has the same content, according to net/http, and what follows it isn't
// consumed.
func FuzzChunks(f *testing.F) {
	for _, s := range []string{
		"2\r\nok\r\n0\r\n\r\nrest", "2 ;a=b\r\nok\r\n0\r\nX: y\r\n\r\n", "1\nx\n0\n\n", "0\r\nHost: a\r\n\r\n",
	} {
		f.Add([]byte(s), true)
		f.Add([]byte(s), false)
	}
	f.Fuzz(func(t *testing.T, b []byte, exact bool) {
		pass := func(bare bool) (out, rest []byte, err error) {
			var to bytes.Buffer
			in := bufio.NewReader(bytes.NewReader(b))
			p := bodyCopier{from: over{}, in: in, to: &to, requiresCRLF: exact, stripsChunks: bare}
			if _, err := in.Peek(min(len(b), in.Size())); err != nil {
				return nil, nil, err
			}
			if err := p.copy(framing{ends: byChunks}); err != nil {
				return nil, nil, err
			}
			if err := p.flush(); err != nil {
				return nil, nil, err
			}
			rest, err = io.ReadAll(in)
			return to.Bytes(), rest, err
		}
		if len(b) > 4000 {
			return // the reader's buffer must hold everything
		}
		out, rest, err := pass(false)
		text, _, textErr := pass(true)
		if (err == nil) != (textErr == nil) {
			t.Fatalf("%q: %v for HTTP/1.1, %v for HTTP/1.0", b, err, textErr)
		}
		if err != nil {
			return
		}
		head := "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
		in := bufio.NewReader(io.MultiReader(strings.NewReader(head), bytes.NewReader(out)))
		theirs, err := http.ReadResponse(in, nil)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(theirs.Body)
		if err != nil || !bytes.Equal(got, text) || in.Buffered() > 0 || !bytes.HasSuffix(b, rest) {
			t.Fatalf("%q became %q, which is read as %q, %v; %q is left", b, out, got, err, rest)
		}
	})
}
