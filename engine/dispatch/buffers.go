package dispatch

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"slices"
)

// SmallBuffers wraps the handler of sessions, so that an idle one doesn't keep buffers for large messages.
func SmallBuffers(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := &peekable{bufio.NewReaderSize(r.Body, 16), r.Body} // bufio's smallest buffer; only one byte is peeked
		r = r.WithContext(context.WithValue(r.Context(), bodyKey{}, body))
		r.Body = body
		next.ServeHTTP(smallFrames{w}, r)
	})
}

type bodyKey struct{}

type peekable struct {
	*bufio.Reader
	io.Closer
}

// awaitMessage waits until the next message of a request arrives, or its body fails. Receive would wait with a buffer
// from a pool, which is as large as any message that it was used for.
func awaitMessage(ctx context.Context) {
	if body, ok := ctx.Value(bodyKey{}).(*peekable); ok {
		_, _ = body.Peek(1) // Receive gets the error again
	}
}

// frameSize makes a frame of HTTP/2 fit 4 KiB, with its header (9 bytes) and the prefix of a message (5).
const frameSize = 4096 - 9 - 5

// smallFrames limits the size of frames, as a connection keeps a buffer for its largest one.
type smallFrames struct{ http.ResponseWriter }

func (w smallFrames) Write(p []byte) (written int, err error) {
	for frame := range slices.Chunk(p, frameSize) {
		if written > 0 {
			w.Flush() // or net/http would merge the pieces into larger frames
		}
		n, err := w.ResponseWriter.Write(frame)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// Flush implements http.Flusher.
func (w smallFrames) Flush() { _ = http.NewResponseController(w.ResponseWriter).Flush() } // the next write fails, too
