package image

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"connectrpc.com/connect"

	"orch/agent/session/engines"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/imagearchive"
	"orch/internal/locks"
	"orch/internal/wake"
)

// Docker is where images are loaded.
type Docker interface {
	// CountLayers returns how many of the lowest layers of an image an archive may leave out.
	CountLayers(ctx context.Context, diffIDs []string) (int, error)
	// Load loads an archive that holds the image with this tag.
	Load(ctx context.Context, tag string, archive io.Reader) error
}

// Config is the configuration of a Loader.
type Config struct {
	Engines *engines.Set
	Docker  Docker
	// Stall is how long an engine may send nothing before the next one is asked; 0: 30 seconds.
	Stall time.Duration
	// RetryTimeout is how long a load waits while no engine can provide what it needs, which covers the restart of an
	// engine and the supply of a lost layer; 0: 2 minutes.
	RetryTimeout time.Duration
	Logger       *slog.Logger // nil: slog.Default()
}

const (
	// maxLoads is how many images a node loads at once. Each load takes about 4 MiB.
	maxLoads = 4
	// retryEvery is the pause after all engines have failed.
	retryEvery = time.Second
)

// Loader loads images from the engines into Docker. It writes nothing to disk itself.
type Loader struct {
	cfg      Config
	slots    chan struct{} // holds a value for each load
	lowest   locks.Set     // by the diff id of the lowest layer that a load fetches
	watchers watchers
}

// NewLoader returns a Loader.
func NewLoader(cfg Config) *Loader {
	cfg.Stall = cmp.Or(cfg.Stall, 30*time.Second)
	cfg.RetryTimeout = cmp.Or(cfg.RetryTimeout, 2*time.Minute)
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	return &Loader{cfg: cfg, slots: make(chan struct{}, maxLoads)}
}

// Load gives Docker, which runs containers of platform, an image under its Tag. Callers load an image one at a time.
// Unless Docker rejects the image itself, errors are a host fault.
func (l *Loader) Load(ctx context.Context, ref *api.ImageRef, platform string) error {
	c, err := l.describe(ctx, ref)
	if err != nil {
		return err
	}
	if c.Platform != platform {
		return task.OfHost(fmt.Errorf("it is for %s, and this node runs %s", c.Platform, platform))
	}
	if c.Skip, err = l.cfg.Docker.CountLayers(ctx, c.DiffIDs); err != nil {
		return task.OfHost(err)
	}
	if c.Skip < len(c.DiffIDs) {
		// Images with a common base take turns, so that the base is fetched once.
		unlock, err := l.lowest.Lock(ctx, c.DiffIDs[c.Skip])
		if err != nil {
			return err
		}
		defer unlock()
	}
	select {
	case l.slots <- struct{}{}:
		defer func() { <-l.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	// The layers are counted again, because other loads may have added some while this one waited.
	if c.Skip, err = l.cfg.Docker.CountLayers(ctx, c.DiffIDs); err != nil {
		return task.OfHost(err)
	}
	return l.load(ctx, c)
}

// describe returns what the archive of an image consists of.
func (l *Loader) describe(ctx context.Context, ref *api.ImageRef) (c imagearchive.Contents, err error) {
	l.watchers.report(ref.Id, "")
	for since := time.Now(); ; {
		err = l.cfg.Engines.Call(ctx, func(ctx context.Context, engine engines.Client) error {
			response, err := engine.DescribeImage(ctx, connect.NewRequest(&api.DescribeImageRequest{Image: ref}))
			if err == nil {
				c, err = contentsOf(response.Msg.GetImage(), ref.Id)
			}
			return err
		})
		if err == nil {
			return c, nil
		}
		if err := l.await(ctx, ref.Id, since, fmt.Errorf("no engine can describe it: %w", err)); err != nil {
			return c, err
		}
	}
}

// contentsOf checks an engine's description of an image against the image's id, and returns what its archive holds.
func contentsOf(row *api.Image, id string) (imagearchive.Contents, error) {
	config, err := imagearchive.ParseConfig(row.GetConfig())
	if err != nil {
		return imagearchive.Contents{}, err
	}
	matches := func(l *api.Layer, diffID string) bool { return l.DiffId == diffID }
	if config.ID != id || !slices.EqualFunc(row.Layers, config.DiffIDs, matches) {
		return imagearchive.Contents{}, errors.New("its description doesn't match the image's id")
	}
	c := imagearchive.Contents{Config: config, Tag: Tag(id)}
	for _, layer := range row.Layers {
		c.Sizes = append(c.Sizes, int64(layer.Size))
	}
	return c, nil
}

// await pauses before the engines are asked again, or returns the error to give up with if they have failed for too
// long.
func (l *Loader) await(ctx context.Context, id string, since time.Time, failure error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if time.Since(since) >= l.cfg.RetryTimeout {
		return task.OfHost(failure)
	}
	l.watchers.report(id, "waiting, as "+failure.Error())
	wake.Sleep(ctx, retryEvery)
	return ctx.Err()
}

// load streams archives into Docker until it has the image, or another attempt wouldn't help.
func (l *Loader) load(ctx context.Context, c imagearchive.Contents) error {
	f := &fetcher{Loader: l, image: c.ID, order: l.cfg.Engines.Shuffled()}
	mismatches := 0
	for {
		fetchErr, loadErr := f.stream(ctx, c)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(fetchErr, errMismatch):
			// Docker has the wrong bytes already, so the archive starts over, at the next engine.
			mismatches++
			if mismatches >= len(f.order) {
				return task.OfHost(fetchErr)
			}
			l.cfg.Logger.Warn("loading an image again from another engine", "image", c.ID, "error", fetchErr)
		case fetchErr != nil:
			return task.OfHost(fetchErr)
		case loadErr == nil || c.Skip == 0 || task.IsHostFault(loadErr):
			return loadErr
		default:
			// Docker has rejected an archive without the lowest layers, perhaps because it has lost them since.
			l.cfg.Logger.Info("loading an image again with all of its layers", "image", c.ID, "error", loadErr)
			c.Skip = 0
		}
	}
}

// stream passes one archive to Docker. It returns the failure of the side that has failed first.
func (f *fetcher) stream(ctx context.Context, c imagearchive.Contents) (fetchErr, loadErr error) {
	f.done, f.total = 0, 0
	for _, n := range c.Held() {
		f.total += c.Sizes[n]
	}
	fetching, cancel := context.WithCancel(ctx)
	defer cancel()
	r, w := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := imagearchive.Write(w, c, func(n int, w io.Writer) error {
			return f.fetch(fetching, c.DiffIDs[n], c.Sizes[n], w)
		})
		if fetching.Err() != nil || errors.Is(err, io.ErrClosedPipe) {
			written <- nil // Docker has stopped reading
		} else {
			written <- err
		}
		w.CloseWithError(err)
	}()
	loadErr = f.cfg.Docker.Load(ctx, c.Tag, r)
	cancel()
	r.Close()
	return <-written, loadErr
}
