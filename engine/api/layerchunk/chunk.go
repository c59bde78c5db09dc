// Package layerchunk is how the layers of images travel between commands, engines and nodes: in chunks of a fixed size,
// each compressed on its own. A layer is compressed once, by whoever pushes it, and a transfer can resume after any
// chunk. All functions may be called concurrently.
package layerchunk

import (
	"fmt"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// Size is the number of uncompressed bytes in every chunk of a layer but the last. It is part of the protocol.
const Size = 1 << 20

// coders limits how many chunks a process compresses, and how many it decompresses, at once. Each takes some MiB.
const coders = 2

var encoder = sync.OnceValue(func() *zstd.Encoder {
	// It fails only for invalid options.
	e, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(coders), zstd.WithWindowSize(Size))
	return e
})

var decoder = sync.OnceValue(func() *zstd.Decoder {
	d, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(coders), zstd.WithDecoderMaxMemory(Size))
	return d
})

// Encode returns the frame for at most Size bytes. It reuses the memory of buf, which may be nil.
func Encode(buf, data []byte) []byte { return encoder().EncodeAll(data, buf[:0]) }

// Decode returns the content of a frame, or an error if that is damaged or holds more than Size bytes. It reuses the
// memory of buf, which may be nil.
func Decode(buf, frame []byte) ([]byte, error) {
	data, err := decoder().DecodeAll(frame, buf[:0])
	if err != nil {
		return nil, fmt.Errorf("damaged chunk: %w", err)
	}
	return data, nil
}
