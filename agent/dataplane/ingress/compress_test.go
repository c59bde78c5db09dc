package ingress

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httputil"
	"strconv"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"orch/engine/api"
)

var bothEncodings = &api.Compression{Encodings: []string{"zstd", "gzip"}, MinSize: 100}

func TestAcceptedEncodings(t *testing.T) {
	for accept, want := range map[string]string{
		"":                           "",
		"gzip, deflate, br, zstd":    "zstd gzip",
		"GZip":                       "gzip",
		"x-gzip":                     "gzip",
		"br":                         "",
		"zstd;q=0.5, gzip ; Q=0.8":   "gzip zstd",
		"zstd;q=0, gzip;q=0.001":     "gzip",
		"*":                          "zstd gzip",
		"*, zstd;q=0":                "gzip",
		"gzip, *;q=0":                "gzip",
		"gzip;q=0.5, identity":       "",
		"gzip;q=x, zstd;q=NaN":       "",
		"gzip;q=2, zstd;q=-1, ,;,;q": "",
	} {
		if got := strings.Join(acceptedEncodings(bothEncodings.Encodings, accept), " "); got != want {
			t.Errorf("%q: %q, want %q", accept, got, want)
		}
	}
}

func TestCompressedTypes(t *testing.T) {
	usual := &negotiation{Compression: bothEncodings}
	own := &negotiation{Compression: &api.Compression{Types: []string{"application/*", "text/css"}}}
	for media, want := range map[string][2]bool{
		"Text/HTML; charset=utf-8": {true, false}, "text/css": {true, true}, "image/svg+xml": {true, false},
		"application/pdf": {false, true}, "image/png": {}, "": {}, "text/event-stream; charset=utf-8": {},
		"application/grpc+json": {}, "application/grpc-web": {},
	} {
		if got := [2]bool{usual.hasType(media), own.hasType(media)}; got != want {
			t.Errorf("%q: %v, want %v", media, got, want)
		}
	}
}

// prose returns text that compresses about as well as a page does.
func prose(size int) []byte {
	var b []byte
	for r := rand.New(rand.NewPCG(1, 2)); len(b) < size; {
		b = fmt.Appendf(b, "<li>item %d</li>\n", r.IntN(100_000))
	}
	return b[:size]
}

// decoded returns the content of a body.
func decoded(t *testing.T, encoding string, body io.Reader) io.Reader {
	t.Helper()
	switch encoding {
	case "gzip":
		r, err := gzip.NewReader(body)
		if err != nil {
			t.Fatal(err)
		}
		return r
	case "zstd":
		r, err := zstd.NewReader(body, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(8<<20)) // RFC 9659
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(r.Close)
		return r
	}
	return body
}

// compressingSite runs a test for each protocol of clients and of tasks. get takes header fields as names and values.
func compressingSite(
	t *testing.T, h http.HandlerFunc, test func(*testing.T, func(method, path string, fields ...string) *http.Response),
) {
	rules := []*api.Rule{{Compress: bothEncodings}}
	runOptions(t, option{name: "compress", rules: rules, task: h, check: func(t *testing.T, v *visitor) {
		v.Transport.(*http.Transport).DisableCompression = true
		test(t, func(method, path string, fields ...string) *http.Response {
			r := v.request(method, path, nil)
			for i := 0; i < len(fields); i += 2 {
				r.Header.Add(fields[i], fields[i+1])
			}
			a, err := v.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { a.Body.Close() })
			return a
		})
	}})
}

func TestCompression(t *testing.T) {
	page := prose(400_000)
	// The query has the status, the size and further header fields of the response.
	serve := func(w http.ResponseWriter, r *http.Request) {
		h, status, size := w.Header(), http.StatusOK, 2000
		h["Content-Type"], h["Etag"], h["Accept-Ranges"] = []string{"text/html"}, []string{`"1"`}, []string{"bytes"}
		for name, values := range r.URL.Query() {
			switch name {
			case "status":
				status, _ = strconv.Atoi(values[0])
			case "size":
				size, _ = strconv.Atoi(values[0])
			default:
				h[name] = values
			}
		}
		if r.URL.Path != "/chunked" {
			h.Set("Content-Length", strconv.Itoa(size))
		}
		h.Set("X-Size", strconv.Itoa(size))
		w.WriteHeader(status)
		_ = http.NewResponseController(w).Flush()
		_, _ = w.Write(page[:size])
	}
	const plain, varied, gzipped = `|"1"|bytes|`, `|"1"|bytes|Accept-Encoding`, `gzip|W/"1-orch"||Accept-Encoding`
	compressingSite(t, serve, func(t *testing.T, get func(string, string, ...string) *http.Response) {
		for _, row := range []struct {
			method, path, accept, want string
			fields                     []string
		}{
			{"GET", "/", "gzip", gzipped, nil},
			{"GET", "/", "gzip, zstd", `zstd|W/"1-orch"||Accept-Encoding`, nil},
			{"GET", "/?size=400000", "gzip", gzipped, nil},
			{"GET", "/chunked?size=400000", "zstd", `zstd|W/"1-orch"||Accept-Encoding`, nil},
			{"GET", "/chunked?size=0", "zstd", `zstd|W/"1-orch"||Accept-Encoding`, nil},
			{"GET", "/chunked?size=0", "gzip", gzipped, nil},
			{"POST", "/?status=404&Vary=accept-encoding", "gzip", `gzip|W/"1-orch"||accept-encoding`, nil},
			{"GET", `/?Vary=Cookie&Etag=W/"2"`, "gzip", `gzip|W/"2"||Cookie,Accept-Encoding`, nil},
			{"GET", "/", "br", varied, nil},
			{"GET", "/", "gzip", varied, []string{"Cache-Control", "no-transform"}},
			{"HEAD", "/", "gzip", varied, nil},
			{"GET", "/?status=206", "gzip", varied, nil},
			{"GET", "/?status=204&size=0", "gzip", plain, nil},
			{"GET", "/?status=304&size=0", "gzip", plain, []string{"If-None-Match", `"1"`}},
			{"GET", "/?status=304&size=0", "gzip", `|W/"1"|bytes|Accept-Encoding`, []string{"If-None-Match", `W/"1"`}},
			{"GET", "/?size=99", "gzip", plain, nil},
			{"GET", "/?Content-Type=image/png", "gzip", plain, nil},
			{"GET", "/chunked?Content-Type=text/event-stream", "gzip", plain, nil},
			{"GET", "/chunked?X-Accel-Buffering=no", "gzip", plain, nil},
			{"GET", "/?Content-Encoding=br", "gzip", "br" + plain, nil},
			{"GET", "/?Cache-Control=public,+no-transform", "gzip", plain, nil},
		} {
			a := get(row.method, row.path, append(row.fields, "Accept-Encoding", row.accept)...)
			h := a.Header
			got := strings.Join([]string{
				joined(h, "Content-Encoding"), joined(h, "Etag"), joined(h, "Accept-Ranges"), joined(h, "Vary"),
			}, "|")
			size, _ := strconv.Atoi(h.Get("X-Size"))
			if row.method == "HEAD" {
				size = 0
			}
			sent, err := io.ReadAll(a.Body)
			body, undecodable := io.ReadAll(decoded(t, h.Get("Content-Encoding"), bytes.NewReader(sent)))
			if got != row.want || err != nil || undecodable != nil || !bytes.Equal(body, page[:size]) {
				t.Errorf("%v: %s, %d of %d bytes, %v, %v", row, got, len(body), size, err, undecodable)
			}
			if size > 2000 && len(sent) > size/3 {
				t.Errorf("%v: %d bytes were sent", row, len(sent))
			}
		}
	})
}

// A body that has arrived with its head goes out in one write, and what the task has sent after it stays unread.
func TestCompressionOfBufferedBody(t *testing.T) {
	page := prose(2000)
	for _, encoding := range bothEncodings.Encodings {
		in := bufio.NewReader(strings.NewReader(string(page) + "stray"))
		_, _ = in.Peek(1)
		x := &exchange{download: bodyCopier{in: in}} // it has no client to write to
		x.response.body = framing{length: int64(len(page))}
		x.response.encoder = takeEncoder([]string{encoding})
		if err := x.copyResponse(); err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(decoded(t, encoding, httputil.NewChunkedReader(bytes.NewReader(x.download.out))))
		if err != nil || !bytes.Equal(body, page) || in.Buffered() != len("stray") {
			t.Errorf("%s: %d of %d bytes, %d left, %v", encoding, len(body), len(page), in.Buffered(), err)
		}
	}
}

// What a task has sent arrives while it waits. If it then fails, neither HTTP nor the encoding shows a complete body.
func TestCompressionOfSlowAndCutResponses(t *testing.T) {
	next := make(chan struct{})
	serve := func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			return // the node tries whether the task speaks HTTP/2
		}
		w.Header().Set("Content-Type", "text/plain")
		if r.URL.Path == "/length" {
			w.Header().Set("Content-Length", "1000")
		}
		for _, part := range []string{"", "one", "two"} {
			_, _ = io.WriteString(w, part)
			_ = http.NewResponseController(w).Flush()
			<-next
		}
		panic(http.ErrAbortHandler)
	}
	compressingSite(t, serve, func(t *testing.T, get func(string, string, ...string) *http.Response) {
		for _, encoding := range bothEncodings.Encodings {
			for _, path := range []string{"/chunked", "/length"} {
				a := get("GET", path, "Accept-Encoding", encoding)
				next <- struct{}{}
				var sent bytes.Buffer
				body := decoded(t, encoding, io.TeeReader(a.Body, &sent))
				for _, want := range []string{"one", "two"} {
					got := make([]byte, len(want))
					if _, err := io.ReadFull(body, got); err != nil || string(got) != want {
						t.Errorf("%s %s: %q, %v", encoding, path, got, err)
					}
					next <- struct{}{}
				}
				if _, err := io.Copy(&sent, a.Body); err == nil {
					t.Errorf("%s %s: the body looks complete", encoding, path)
				}
				if _, err := io.ReadAll(decoded(t, encoding, &sent)); err == nil {
					t.Errorf("%s %s: the content looks complete", encoding, path)
				}
			}
		}
	})
}

func TestNoCompressionForHTTP10(t *testing.T) {
	p, at := start(t), free(t)
	page := string(prose(1000))
	_, web := task(t, "web", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, page) })
	dialable(t, p, ruled(at, "http", &api.Rule{Host: "a.test", Path: "/", Compress: bothEncodings}, web))
	got := talk(t, at, "GET / HTTP/1.0\r\nHost: a.test\r\nAccept-Encoding: gzip\r\n\r\n")
	if !strings.HasSuffix(got, "\r\n\r\n"+page) || !strings.Contains(got, "Vary: Accept-Encoding") {
		t.Error(got)
	}
}

// When all encoders are busy, responses get gzip without a history.
func TestEncodersAreBounded(t *testing.T) {
	busyEncoders.Add(maxEncoders)
	defer busyEncoders.Add(-maxEncoders)
	if takeEncoder([]string{"zstd"}) != nil {
		t.Error("there is one more encoder for zstd")
	}
	var sent bytes.Buffer
	page, e := prose(200_000), takeEncoder(bothEncodings.Encodings)
	c := newCompressor(e, func(b []byte) error { _, err := sent.Write(b); return err })
	_, _ = c.Write(page[:1000])
	c.flush()
	_, _ = c.Write(page[1000:])
	if err := c.finish(func(b []byte) { sent.Write(b) }); err != nil || e.pool != nil || sent.Len() > len(page)/2 {
		t.Fatal(err, e.pool, sent.Len())
	}
	if got, err := io.ReadAll(decoded(t, e.encoding, &sent)); err != nil || !bytes.Equal(got, page) {
		t.Error(len(got), err)
	}
}
