package ingress

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
)

// startCopy returns a request for a task, whose copy is sent once its body has been read.
func (c *call) startCopy(r *http.Request) *http.Request {
	isRetry := c.copy != nil // an earlier attempt has made the copy
	if isRetry || c.backend.mirrorShare.Load() == nil {
		return r
	}
	if routeOf(r.Context()).asset.stage == searching {
		return r // the request has had its chance to be copied
	}
	c.copy = c.translator.http1.mirror.take(c.backend, r.Method)
	if c.copy == nil || !c.copy.fits(r.ContentLength) {
		return r
	}
	again := r.Clone(context.Background())
	again.Header.Set(copyMark, "true")
	c.copy.roundTrip = func(ctx context.Context, d *duplicate) (int, func() error, error) {
		again.Trailer = r.Trailer.Clone() // the values arrived after the body
		return c.sendCopy(ctx, d, again)
	}
	if r.Body == nil || r.Body == http.NoBody {
		c.copy.send()
		return r
	}
	r = r.WithContext(r.Context()) // a shallow copy, so that the caller's request keeps its body
	r.Body = &copying{r.Body, c.copy}
	return r
}

// copying is a request's body that is copied while a task reads it.
type copying struct {
	io.ReadCloser
	copy *duplicate
}

// Read implements io.Reader.
func (c *copying) Read(b []byte) (int, error) {
	n, err := c.ReadCloser.Read(b)
	c.copy.write(b[:n])
	switch {
	case errors.Is(err, io.EOF):
		c.copy.send()
	case err != nil:
		c.copy.drop()
	}
	return n, err
}

// Close implements io.Closer.
func (c *copying) Close() error {
	c.copy.drop() // unless it was complete
	return c.ReadCloser.Close()
}

// sendCopy sends a copy by HTTP/2 to a task that supports it, otherwise by HTTP/1.
func (two *http2) sendCopy(ctx context.Context, d *duplicate, r *http.Request) (int, func() error, error) {
	transport := &two.untimed
	if !isGRPC(r) {
		transport = &two.tasks
		hasHTTP2, err := d.backend.supportsHTTP2(ctx, d.target, r.RequestURI)
		if err != nil {
			return 0, nil, err
		}
		if !hasHTTP2 {
			w := &copyHTTP1{
				head:   headAsHTTP1(r, len(d.body)),
				toHead: r.Method == http.MethodHead,
				safe:   len(d.body) == 0 && isSafeMethod(r.Method),
			}
			return w.roundTrip(ctx, d)
		}
	}
	ctx = context.WithValue(ctx, targetKey{}, d.target)
	r = d.backend.requestFor(ctx, r, d.target)
	r.Body = http.NoBody
	r.ContentLength = int64(len(d.body))
	if len(d.body) > 0 {
		r.Body = io.NopCloser(bytes.NewReader(d.body))
	}
	a, err := transport.RoundTrip(r)
	if err != nil {
		return 0, nil, err
	}
	return a.StatusCode, func() error {
		defer a.Body.Close()
		_, err := io.Copy(io.Discard, a.Body)
		return err
	}, nil
}

// headAsHTTP1 returns the head of a request by HTTP/1, whose body has this size.
func headAsHTTP1(r *http.Request, size int) []byte {
	var out bytes.Buffer
	fmt.Fprintf(&out, "%s %s HTTP/1.1\r\nHost: %s\r\n", r.Method, r.RequestURI, r.Host)
	_ = r.Header.Write(&out) // a Buffer never fails
	// HTTP/2 needs no length. In HTTP/1, even an empty POST should have one (RFC 9110, section 8.6).
	needsLength := size > 0 || !isSafeMethod(r.Method)
	if needsLength && r.Header.Get("Content-Length") == "" {
		out.WriteString("Content-Length: " + strconv.Itoa(size) + "\r\n")
	}
	out.Write(crlf)
	return out.Bytes()
}
