package ingress

import (
	"net/http"

	"orch/engine/api"
)

// serveCompressed has h serve an HTTP/2 request, and compresses the response if it can.
func serveCompressed(h http.Handler, w http.ResponseWriter, r *http.Request, spec *api.Compression) {
	c := &compressedResponse{
		ResponseWriter: w, encodings: negotiate(spec, r.Header, r.Method != http.MethodHead && !isGRPC(r)),
	}
	defer func() { // h panics if the task cuts its response short, and net/http then resets the stream
		if c.body != nil {
			c.body.abandon()
		}
	}()
	h.ServeHTTP(c, r)
	if c.body == nil {
		return
	}
	var written error
	if err := c.body.finish(func(b []byte) { _, written = w.Write(b) }); err != nil || written != nil {
		panic(http.ErrAbortHandler)
	}
}

// compressedResponse is the response to an HTTP/2 request on a route with compression.
type compressedResponse struct {
	http.ResponseWriter
	encodings *negotiation
	body      *compressor // nil: it isn't compressed
}

// Unwrap is for http.ResponseController.
func (c *compressedResponse) Unwrap() http.ResponseWriter { return c.ResponseWriter }

// WriteHeader implements http.ResponseWriter.
func (c *compressedResponse) WriteHeader(status int) {
	e := c.encodings.apply(status, c.Header())
	c.ResponseWriter.WriteHeader(status)
	if e == nil {
		return
	}
	c.body = newCompressor(e, func(b []byte) error {
		if _, err := c.ResponseWriter.Write(b); err != nil {
			return err
		}
		return http.NewResponseController(c.ResponseWriter).Flush()
	})
}

// Write implements http.ResponseWriter.
func (c *compressedResponse) Write(b []byte) (int, error) {
	if c.body == nil {
		return c.ResponseWriter.Write(b)
	}
	return c.body.Write(b)
}

// FlushError is for http.ResponseController. A compressor flushes by itself.
func (c *compressedResponse) FlushError() error {
	if c.body != nil {
		return nil
	}
	return http.NewResponseController(c.ResponseWriter).Flush()
}
