package ingress

import "strconv"

// copyResponse is x.download.copy for the response, which it compresses if that was decided.
func (x *exchange) copyResponse() error {
	if x.response.encoder == nil {
		return x.download.copy(x.response.body)
	}
	down := &x.download
	appendChunk := func(b []byte) {
		if len(b) > 0 {
			down.out = append(strconv.AppendInt(down.out, int64(len(b)), 16), crlf...)
			down.out = append(append(down.out, b...), crlf...)
			down.count.add(len(b))
		}
	}
	c := newCompressor(x.response.encoder, func(b []byte) error {
		appendChunk(b)
		return down.flush()
	})
	defer c.abandon()
	buffer := chunks.Get().(*[chunk]byte)
	defer chunks.Put(buffer)
	// The task's own chunks are removed on the way to the compressor, whose output gets new ones.
	content := bodyCopier{from: down.from, in: down.in, to: c, out: buffer[:0], stripsChunks: true}
	if err := content.copy(x.response.body); err != nil {
		return err
	}
	if err := content.flush(); err != nil {
		return err
	}
	return c.finish(func(b []byte) {
		appendChunk(b)
		down.out = append(down.out, "0\r\n\r\n"...)
	})
}
