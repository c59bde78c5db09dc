package layerchunk

import (
	"errors"
	"fmt"
	"io"

	"orch/engine/api"
)

// Stream is the client's end of PushLayer or SupplyLayer.
type Stream interface {
	Send(*api.PushLayerRequest) error
	CloseRequest() error
	Receive() (*api.PushLayerResponse, error)
}

// ReadError is an error of the layer's source, which another attempt wouldn't cure.
type ReadError struct{ Err error }

// Error implements error.
func (e *ReadError) Error() string { return fmt.Sprintf("cannot read the layer: %v", e.Err) }

// Unwrap returns the source's error.
func (e *ReadError) Unwrap() error { return e.Err }

// Push uploads what the engine lacks of the uncompressed layer in content, and returns once the engine has stored it.
// After each chunk, it calls progress with the offset in the layer and the compressed size of that chunk. After an
// error, the caller must cancel the stream instead of closing it, which would declare the layer complete.
func Push(stream Stream, diffID string, content io.Reader, progress func(offset, sent int64)) error {
	// If Send fails with io.EOF, the engine has ended the stream, and Receive returns its reason.
	err := stream.Send(&api.PushLayerRequest{Kind: &api.PushLayerRequest_DiffId{DiffId: diffID}})
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	first, err := stream.Receive()
	if err != nil {
		return err
	}
	if first.Stored {
		return stream.CloseRequest()
	}
	if err := sendFrom(stream, int64(first.Offset), content, progress); err != nil {
		return err
	}
	if err := stream.CloseRequest(); err != nil {
		return err
	}
	last, err := stream.Receive()
	if errors.Is(err, io.EOF) || (err == nil && !last.Stored) {
		return errors.New("the engine ended the upload without storing the layer")
	}
	return err
}

// sendFrom sends the chunks from an offset on, until the content or the stream ends.
func sendFrom(stream Stream, offset int64, content io.Reader, progress func(offset, sent int64)) error {
	if err := skip(content, offset); err != nil {
		return &ReadError{err}
	}
	data := make([]byte, Size)
	var frame []byte
	for {
		n, err := fill(content, data)
		if err != nil {
			return &ReadError{err}
		}
		if n == 0 {
			return nil
		}
		frame = Encode(frame, data[:n])
		chunk := &api.PushLayerRequest_Chunk{Chunk: &api.LayerChunk{Frame: frame}}
		err = stream.Send(&api.PushLayerRequest{Kind: chunk})
		if errors.Is(err, io.EOF) {
			return nil // the engine has ended the stream, and Receive returns its reason
		}
		if err != nil {
			return err
		}
		offset += int64(n)
		progress(offset, int64(len(frame)))
	}
}

// fill reads until buf is full or r ends. Unlike io.ReadFull, it tells the end from the io.ErrUnexpectedEOF of a
// truncated source.
func fill(r io.Reader, buf []byte) (n int, err error) {
	for n < len(buf) && err == nil {
		var more int
		more, err = r.Read(buf[n:])
		n += more
	}
	if err == io.EOF {
		return n, nil
	}
	return n, err
}

func skip(r io.Reader, n int64) error {
	if s, ok := r.(io.Seeker); ok {
		_, err := s.Seek(n, io.SeekCurrent)
		return err
	}
	_, err := io.CopyN(io.Discard, r, n)
	return err
}
