package image

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/api/layerchunk"
	"orch/internal/bytesize"
	"orch/internal/diskspace"
	"orch/internal/imagearchive"
)

const (
	// supplyStall is how long an engine may take to accept a chunk, or to check and sync a layer.
	supplyStall = 2 * time.Minute
	// spareRoom is how many bytes an image's archive leaves free in the data folder, where an engine may keep its log.
	spareRoom = 256 << 20
)

// Supply queues the upload of layers to an engine. It fails if this node can't supply them.
func (b *Background) Supply(ctx context.Context, q *api.SupplyQuery) error {
	id := q.GetImage().GetId()
	if err := imagearchive.CheckID(id); err != nil {
		return err
	}
	if found, err := b.cfg.Runtime.HasImage(ctx, id); err != nil {
		return err
	} else if !found {
		return fmt.Errorf("image %s is not on this node", imagearchive.ShortID(id))
	}
	if len(q.DiffIds) == 0 {
		return nil
	}
	if err := checkRoom(b.cfg.Dir, q.Image); err != nil {
		return err
	}
	return b.supplies.add(id+" "+q.Engine, func(ctx context.Context) {
		log := b.cfg.Logger.With("stack", q.Image.Stack, "image", id, "engine", q.Engine)
		if err := b.supply(ctx, q); err == nil {
			log.Info("supplied the layers of an image to an engine", "layers", len(q.DiffIds))
		} else if ctx.Err() == nil {
			log.Warn("cannot supply the layers of an image to an engine", "error", err)
		}
	})
}

// checkRoom returns an error unless dir has room for the archive of an image.
func checkRoom(dir string, image *api.Image) error {
	disk, err := diskspace.Of(dir)
	if err != nil {
		return err
	}
	need, free := int64(spareRoom), int64(disk.Free)
	for _, layer := range image.Layers {
		need += int64(layer.Size)
	}
	if free < need {
		return fmt.Errorf("saving image %s needs %s in %s, which has %s free",
			imagearchive.ShortID(image.Id), bytesize.Format(need), dir, bytesize.Format(free))
	}
	return nil
}

// supply saves an image, and uploads the requested layers.
func (b *Background) supply(ctx context.Context, q *api.SupplyQuery) error {
	if err := checkRoom(b.cfg.Dir, q.Image); err != nil {
		return err
	}
	saved, err := b.cfg.Runtime.SaveImage(ctx, q.Image.Id)
	if err != nil {
		return err
	}
	defer saved.Close()
	archive, err := imagearchive.Read(saved, b.cfg.Dir)
	if err != nil {
		return fmt.Errorf("cannot save the image: %w", err)
	}
	defer archive.Close()
	at := slices.IndexFunc(archive.Images, func(i *imagearchive.Image) bool { return i.ID == q.Image.Id })
	if at < 0 {
		return fmt.Errorf("the tag %s names another image", Tag(q.Image.Id))
	}
	var failed error
	for _, diffID := range q.DiffIds {
		if err := b.upload(ctx, q.Engine, archive.Images[at], diffID); err != nil {
			failed = errors.Join(failed, fmt.Errorf("layer %.80s: %w", diffID, err))
		}
	}
	return failed
}

// upload sends one layer to an engine, which checks its hash.
func (b *Background) upload(ctx context.Context, engine string, image *imagearchive.Image, diffID string) error {
	n := slices.Index(image.DiffIDs, diffID)
	if n < 0 {
		return errors.New("the image has no such layer")
	}
	content, err := image.OpenLayer(n)
	if err != nil {
		return err
	}
	defer content.Close()
	ctx, cancel := context.WithCancelCause(ctx)
	stall := time.AfterFunc(supplyStall, func() {
		cancel(fmt.Errorf("the engine accepted nothing for %s", supplyStall))
	})
	defer stall.Stop()
	stream := b.cfg.Engines.At(engine).SupplyLayer(ctx)
	// Canceling the context alone doesn't end a call whose request is still being written.
	closed := make(chan struct{})
	context.AfterFunc(ctx, func() {
		defer close(closed)
		_ = stream.CloseResponse()
		_ = stream.CloseRequest()
	})
	err = layerchunk.Push(stream, diffID, content, func(_, _ int64) { stall.Reset(supplyStall) })
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	cancel(nil)
	<-closed
	return err
}
