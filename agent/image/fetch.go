package image

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"connectrpc.com/connect"

	"orch/agent/session/engines"
	"orch/engine/api"
	"orch/engine/api/layerchunk"
	"orch/internal/bytesize"
	"orch/internal/imagearchive"
)

var errMismatch = errors.New("its content doesn't match its hash")

// fetcher fetches the layers of one image.
type fetcher struct {
	*Loader
	image       string   // id
	order       []string // of the engines; one that fails goes to the end
	done, total int64    // bytes of the current archive's layers
	buf         []byte
}

// transfer is the state of one layer.
type transfer struct {
	diffID       string
	offset, size int64
	to           io.Writer
	writeErr     error // of `to`, which is no engine's fault
}

// fetch writes a layer to w. When an engine fails, the next one continues at the same offset.
func (f *fetcher) fetch(ctx context.Context, diffID string, size int64, w io.Writer) error {
	hash := sha256.New()
	t := &transfer{diffID: diffID, size: size, to: io.MultiWriter(hash, w)}
	var failed engines.Failures // since the last progress or pause
	lastProgress := time.Now()
	for t.offset < size {
		if len(failed) >= len(f.order) { // every engine has had its turn
			failure := fmt.Errorf("no engine can provide layer %s: %w", imagearchive.ShortID(diffID), failed)
			if err := f.await(ctx, f.image, lastProgress, failure); err != nil {
				return err
			}
			failed = nil
			f.order = f.cfg.Engines.Shuffled()
			continue
		}
		engine, before := f.order[0], t.offset
		err := f.fetchFrom(ctx, engine, t)
		switch {
		case t.writeErr != nil:
			return t.writeErr
		case ctx.Err() != nil:
			return ctx.Err()
		case t.offset == size:
			continue // an error after the last byte doesn't matter if the hash is right
		case t.offset > before:
			f.cfg.Logger.Warn("the transfer of a layer broke off", "layer", diffID, "engine", engine, "error", err)
			failed = nil
			lastProgress = time.Now()
		}
		failed = append(failed, engines.Failure{Address: engine, Err: err})
		f.rotate()
	}
	if fmt.Sprintf("sha256:%x", hash.Sum(nil)) != diffID {
		f.rotate() // so that the next attempt starts at another engine
		return fmt.Errorf("layer %s is damaged: %w", imagearchive.ShortID(diffID), errMismatch)
	}
	return nil
}

// rotate moves the current engine to the end of the order.
func (f *fetcher) rotate() {
	if len(f.order) > 0 {
		f.order = slices.Concat(f.order[1:], f.order[:1])
	}
}

// fetchFrom continues a transfer at one engine. It returns why that has ended, unless the layer is complete.
func (f *fetcher) fetchFrom(ctx context.Context, engine string, t *transfer) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(f.cfg.Stall, func() { cancel(fmt.Errorf("it sent nothing for %s", f.cfg.Stall)) })
	defer stall.Stop()
	resetStall := func() { stall.Reset(f.cfg.Stall) }
	request := &api.FetchLayerRequest{DiffId: t.diffID, Offset: uint64(t.offset)}
	chunks, err := f.cfg.Engines.Watched(engine, resetStall).FetchLayer(ctx, connect.NewRequest(request))
	if err == nil {
		defer func() {
			cancel(nil) // or Close would read the rest
			_ = chunks.Close()
		}()
		for err == nil && chunks.Receive() {
			stall.Stop() // a slow Docker isn't the engine's fault
			err = f.write(t, chunks.Msg().Frame)
			resetStall()
		}
		if err == nil {
			err = chunks.Err()
		}
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err == nil && t.offset < t.size:
		return errors.New("its copy is too short")
	}
	return err
}

// write passes on the content of a chunk, unless that is damaged.
func (f *fetcher) write(t *transfer, frame []byte) error {
	data, err := layerchunk.Decode(f.buf, frame)
	if err != nil {
		return err
	}
	f.buf = data
	n, want := int64(len(data)), min(layerchunk.Size, t.size-t.offset)
	if n != want || n == 0 {
		return fmt.Errorf("damaged chunk: it has %d bytes instead of %d", n, want)
	}
	_, t.writeErr = t.to.Write(data)
	if t.writeErr != nil {
		return t.writeErr
	}
	t.offset += n
	f.done += n
	f.watchers.report(f.image, bytesize.Progress(f.done, f.total))
	return nil
}
