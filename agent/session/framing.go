package session

import (
	"encoding/binary"
	"io"
	"net/http"
)

// wholeMessages is a connect.HTTPClient that sends a small gRPC message in one packet. Connect writes the prefix and
// the content separately, and HTTP/2 flushes each, so the leader would read twice.
type wholeMessages struct{ client *http.Client }

func (w wholeMessages) Do(r *http.Request) (*http.Response, error) {
	if r.Body != nil {
		r.Body = &joined{ReadCloser: r.Body}
	}
	return w.client.Do(r)
}

// prefixSize is that of a gRPC message: a byte of flags, and the length of the content as 4 bytes, big-endian.
const prefixSize = 5

// maxRead limits the size of frames, as the leader keeps a buffer for the largest one of each connection.
const maxRead = 4096

// joined reads gRPC messages, and returns each prefix together with the start of its content.
type joined struct {
	io.ReadCloser
	prefix []byte // the part that wasn't returned yet
	left   int    // bytes of the content
}

func (j *joined) Read(p []byte) (int, error) {
	if len(j.prefix)+j.left == 0 {
		prefix := make([]byte, prefixSize)
		if _, err := io.ReadFull(j.ReadCloser, prefix); err != nil {
			return 0, err
		}
		j.prefix = prefix
		j.left = int(binary.BigEndian.Uint32(prefix[1:]))
	}
	p = p[:min(len(p), maxRead)]
	n := copy(p, j.prefix)
	j.prefix = j.prefix[n:]
	if j.left == 0 || n == len(p) {
		return n, nil
	}
	more, err := j.ReadCloser.Read(p[n:min(len(p), n+j.left)])
	j.left -= more
	return n + more, err
}
