package ingress

import (
	"bytes"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

const (
	// maxEncoders is how many responses of a process may have an encoder with a history, which takes about 1 MiB.
	// Further ones get gzip without a history, so that slow responses can't take all memory.
	maxEncoders = 64
	// gzipLevel gives smaller bodies than nginx's default, in less time; see make bench-network.
	gzipLevel = 2
	// zstdWindow is in bytes. Browsers may refuse more than 8 MB (RFC 9659).
	zstdWindow = 256 << 10
	// flushAfter is how long data may wait in an encoder for more to come.
	flushAfter = 10 * time.Millisecond
)

// encoder compresses one body at a time into a buffer.
type encoder struct {
	codec
	encoding string
	out      bytes.Buffer
	pool     *sync.Pool // nil: it has no history, and isn't counted
}

type codec interface {
	io.WriteCloser
	Flush() error
	Reset(io.Writer)
}

var (
	busyEncoders atomic.Int64
	idleEncoders = map[string]*sync.Pool{ // the constructors only fail for invalid options
		"gzip": {New: func() any {
			w, _ := gzip.NewWriterLevel(nil, gzipLevel)
			return &encoder{codec: w}
		}},
		"zstd": {New: func() any {
			w, _ := zstd.NewWriter(nil, zstd.WithWindowSize(zstdWindow), zstd.WithEncoderConcurrency(1),
				zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithLowerEncoderMem(true), zstd.WithZeroFrames(true))
			return &encoder{codec: w}
		}},
	}
)

// takeEncoder returns an encoder for one of these encodings, preferably the first, or nil.
func takeEncoder(accepted []string) *encoder {
	if len(accepted) == 0 {
		return nil
	}
	home := idleEncoders[accepted[0]]
	if busyEncoders.Add(1) <= maxEncoders {
		e := home.Get().(*encoder)
		e.encoding, e.pool = accepted[0], home
		e.Reset(&e.out)
		return e
	}
	busyEncoders.Add(-1)
	if !slices.Contains(accepted, "gzip") {
		return nil
	}
	e := &encoder{encoding: "gzip"}
	e.codec, _ = gzip.NewWriterLevel(&e.out, gzip.StatelessCompression)
	return e
}

func (e *encoder) release() {
	if e.pool != nil {
		e.out.Reset()
		e.pool.Put(e)
		busyEncoders.Add(-1)
	}
}

// compressor compresses a body on its way to a client. Flushing after each write would make a fast body larger, so a
// timer flushes what a slow one has sent so far. Either finish or abandon must be called.
type compressor struct {
	mu      sync.Mutex
	encoder *encoder // nil: the body has ended
	// send passes on compressed data, which may be empty, at once. It must not keep it.
	send         func([]byte) error
	timer        *time.Timer
	isTimerSet   bool // the timer runs
	hasUnflushed bool // the encoder has got data since its last flush
	err          error
}

func newCompressor(e *encoder, send func([]byte) error) *compressor {
	c := &compressor{encoder: e, send: send, isTimerSet: true}
	c.timer = time.AfterFunc(flushAfter, c.flush) // the response's head is waiting, too
	return c
}

// Write implements io.Writer.
func (c *compressor) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return 0, c.err
	}
	c.hasUnflushed = true
	_, c.err = c.encoder.Write(b)
	if c.encoder.out.Len() >= chunk {
		c.drain()
	}
	if !c.isTimerSet {
		c.isTimerSet = true
		c.timer.Reset(flushAfter)
	}
	return len(b), c.err
}

func (c *compressor) drain() {
	if c.err == nil {
		c.err = c.send(c.encoder.out.Bytes())
	}
	c.encoder.out.Reset()
}

func (c *compressor) flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.encoder == nil || c.err != nil {
		return
	}
	if c.hasUnflushed {
		c.err = c.encoder.Flush()
	}
	c.isTimerSet, c.hasUnflushed = false, false
	c.drain()
}

// finish ends a complete body, and gives its last part to last instead of send.
func (c *compressor) finish(last func([]byte)) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = c.encoder.Close()
	}
	if c.err == nil {
		last(c.encoder.out.Bytes())
	}
	c.end()
	return c.err
}

// abandon ends a body without the end of its encoding, so that no decoder takes it for complete. After finish it does
// nothing.
func (c *compressor) abandon() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.end()
}

func (c *compressor) end() {
	if c.encoder != nil {
		c.timer.Stop()
		c.encoder.release()
		c.encoder = nil
	}
}
