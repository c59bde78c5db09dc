package ingress

import (
	"cmp"
	"io"
)

// copyCompressed sends a response's body through an encoder, which it releases.
func (s *stream) copyCompressed(body io.Reader, e *encoder) error {
	c := newCompressor(e, func(b []byte) error {
		if _, err := s.Write(b); err != nil {
			return err
		}
		return s.flush()
	})
	defer c.abandon()
	buffer := chunks.Get().(*[chunk]byte)
	defer chunks.Put(buffer)
	if _, err := io.CopyBuffer(c, body, buffer[:]); err != nil {
		return err
	}
	var written error
	err := c.finish(func(b []byte) { _, written = s.Write(b) })
	return cmp.Or(err, written)
}
