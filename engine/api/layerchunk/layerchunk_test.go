package layerchunk_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/iotest"

	"orch/engine/api"
	"orch/engine/api/layerchunk"
)

func noise(n int) []byte {
	data := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // never fails
	return data
}

func TestChunksDecodeOnTheirOwn(t *testing.T) {
	for _, data := range [][]byte{{1}, noise(1000), noise(layerchunk.Size), make([]byte, layerchunk.Size)} {
		frame := layerchunk.Encode([]byte("old"), data)
		got, err := layerchunk.Decode([]byte("old"), frame)
		if err != nil || !bytes.Equal(got, data) || len(frame) > len(data)+64 {
			t.Errorf("%d bytes became a frame of %d, and then %d bytes: %v", len(data), len(frame), len(got), err)
		}
	}
}

func TestBadFrames(t *testing.T) {
	frame := layerchunk.Encode(nil, noise(layerchunk.Size))
	flipped := slices.Clone(frame)
	flipped[len(flipped)/2] ^= 1
	for what, bad := range map[string][]byte{
		"a flipped bit": flipped,
		"truncated":     frame[:len(frame)-1],
		"not zstd":      []byte("plain text"),
		"too large":     layerchunk.Encode(nil, make([]byte, layerchunk.Size+1)),
		"two frames":    slices.Concat(frame, frame),
	} {
		if got, err := layerchunk.Decode(nil, bad); err == nil {
			t.Errorf("%s: decoded %d bytes", what, len(got))
		}
	}
}

// upload is an engine's end of a stream, as image.proto describes it.
type upload struct {
	has      []byte
	stored   bool
	refusal  error // ends the stream after the first chunk
	chunks   []int // their sizes
	answered bool
	closed   bool
}

func (u *upload) Send(r *api.PushLayerRequest) error {
	if r.GetChunk() == nil {
		return nil
	}
	if u.refusal != nil && len(u.chunks) > 0 {
		return io.EOF
	}
	data, err := layerchunk.Decode(nil, r.GetChunk().Frame)
	u.has, u.chunks = append(u.has, data...), append(u.chunks, len(data))
	return err
}

func (u *upload) CloseRequest() error {
	u.closed = true
	return nil
}

func (u *upload) Receive() (*api.PushLayerResponse, error) {
	if u.answered && u.refusal != nil {
		return nil, u.refusal
	}
	u.answered = true
	return &api.PushLayerResponse{Offset: uint64(len(u.has)), Stored: u.stored || u.closed}, nil
}

func TestPushSendsWhatIsMissing(t *testing.T) {
	const size = layerchunk.Size
	layer := noise(2*size + 5)
	for what, c := range map[string]struct {
		engine  upload
		content io.Reader
		want    []int
	}{
		"new":              {upload{}, iotest.HalfReader(bytes.NewReader(layer)), []int{size, size, 5}},
		"resumed, seeking": {upload{has: slices.Clone(layer[:size])}, bytes.NewReader(layer), []int{size, 5}},
		"resumed, reading": {upload{has: slices.Clone(layer[:size])}, bytes.NewBuffer(layer), []int{size, 5}},
		"not yet synced":   {upload{has: layer}, bytes.NewBuffer(layer), nil},
		"stored":           {upload{has: layer, stored: true}, iotest.ErrReader(errors.New("read")), nil},
	} {
		reached := int64(len(c.engine.has))
		err := layerchunk.Push(&c.engine, "id", c.content, func(offset, _ int64) { reached = offset })
		if err != nil || !bytes.Equal(c.engine.has, layer) || !slices.Equal(c.engine.chunks, c.want) ||
			reached != int64(len(layer)) {
			t.Errorf("%s: sent chunks of %v up to %d, want %v: %v", what, c.engine.chunks, reached, c.want, err)
		}
	}
}

func TestPushFails(t *testing.T) {
	layer, ignore := noise(2*layerchunk.Size), func(_, _ int64) {}
	full := errors.New("the disk is full")
	if err := layerchunk.Push(&upload{refusal: full}, "id", bytes.NewReader(layer), ignore); err != full {
		t.Errorf("got %v, want the engine's reason", err)
	}
	if err := layerchunk.Push(&upload{refusal: io.EOF}, "id", bytes.NewReader(layer), ignore); err == nil {
		t.Error("the push succeeded although the engine didn't store the layer")
	}
	var engine upload
	truncated := io.MultiReader(bytes.NewReader(layer[:5]), iotest.ErrReader(io.ErrUnexpectedEOF))
	err := layerchunk.Push(&engine, "id", truncated, ignore)
	if _, ok := errors.AsType[*layerchunk.ReadError](err); !ok || engine.closed {
		t.Errorf("a truncated source: got %v, and declared the layer complete: %v", err, engine.closed)
	}
}
