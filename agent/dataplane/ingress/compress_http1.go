package ingress

import "strconv"

// copyResponse is x.download.copy for the response, which it compresses if that was decided.
func (x *exchange) copyResponse() error {
	body := x.response.body
	if x.response.encoder == nil {
		return x.download.copy(body)
	}
	hasArrived := body.ends == byLength && body.length <= int64(x.download.in.Buffered())
	if hasArrived {
		return x.download.compressBuffered(int(body.length), x.response.encoder)
	}
	return x.download.compressStream(body, x.response.encoder)
}

// compressBuffered compresses a body of n bytes that is in p.in, and releases the encoder. Nothing has to wait for the
// task, so it needs no timer to flush. The result stays in p.out.
func (p *bodyCopier) compressBuffered(n int, e *encoder) error {
	defer e.release()
	content, _ := p.in.Peek(n)
	if _, err := e.Write(content); err != nil {
		return err
	}
	_, _ = p.in.Discard(n)
	if err := e.Close(); err != nil {
		return err
	}
	p.appendLastChunks(e.out.Bytes())
	return nil
}

// compressStream compresses a body as it arrives, and releases the encoder. The last part stays in p.out.
func (p *bodyCopier) compressStream(body framing, e *encoder) error {
	c := newCompressor(e, func(b []byte) error {
		p.appendChunk(b)
		return p.flush()
	})
	defer c.abandon()
	buffer := chunks.Get().(*[chunk]byte)
	defer chunks.Put(buffer)
	// The task's own chunks are removed on the way to the compressor, whose output gets new ones.
	content := bodyCopier{from: p.from, in: p.in, to: c, out: buffer[:0], stripsChunks: true}
	if err := content.copy(body); err != nil {
		return err
	}
	if err := content.flush(); err != nil {
		return err
	}
	return c.finish(p.appendLastChunks)
}

// appendChunk adds content to p.out as a chunk.
func (p *bodyCopier) appendChunk(content []byte) {
	if len(content) == 0 {
		return // an empty chunk would end the body
	}
	p.out = append(strconv.AppendInt(p.out, int64(len(content)), 16), crlf...)
	p.out = append(append(p.out, content...), crlf...)
	p.count.add(len(content))
}

// appendLastChunks is appendChunk for the content that ends a body.
func (p *bodyCopier) appendLastChunks(content []byte) {
	p.appendChunk(content)
	p.out = append(p.out, "0\r\n\r\n"...)
}
