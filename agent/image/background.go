package image

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"

	"orch/agent/session/engines"
	"orch/engine/api"
	"orch/internal/imagearchive"
)

// Runtime is what the work in the background needs of docker.Runtime.
type Runtime interface {
	// LoadImage loads a stored image unless the node has it.
	LoadImage(ctx context.Context, ref *api.ImageRef) error
	// HasImage reports whether the node has the stored image with this id.
	HasImage(ctx context.Context, id string) (bool, error)
	// SaveImage returns an archive of the stored image with this id.
	SaveImage(ctx context.Context, id string) (io.ReadCloser, error)
}

// BackgroundConfig is the configuration of a Background.
type BackgroundConfig struct {
	Engines *engines.Set
	Runtime Runtime
	Dir     string       // holds the archive of an image while its layers are supplied
	Logger  *slog.Logger // nil: slog.Default()
}

const (
	// maxQueued is how many prefetches, and how many supplies, may wait on a node.
	maxQueued = 256
	// prefetchers is less than maxLoads, which leaves room for the images that tasks wait for.
	prefetchers = 2
)

// Background does the work that engines request and don't wait for. Failures are only logged: a task loads its image
// in any case, and an engine asks again for as long as it lacks a layer.
type Background struct {
	cfg                  BackgroundConfig
	prefetches, supplies *queue
}

// NewBackground returns a Background, which Run starts.
func NewBackground(cfg BackgroundConfig) *Background {
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	return &Background{cfg: cfg, prefetches: newQueue(), supplies: newQueue()}
}

// Run does the requested work until ctx ends.
func (b *Background) Run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	for range prefetchers {
		work.Go(func() { b.prefetches.run(ctx) })
	}
	b.supplies.run(ctx) // one at a time, as each takes the size of its image on disk
}

// Prefetch queues the loads of images.
func (b *Background) Prefetch(q *api.PrefetchQuery) error {
	for _, ref := range q.GetImages() {
		if err := imagearchive.CheckID(ref.GetId()); err != nil {
			return err
		}
		err := b.prefetches.add(ref.Id, func(ctx context.Context) {
			if err := b.cfg.Runtime.LoadImage(ctx, ref); err != nil && ctx.Err() == nil {
				b.cfg.Logger.Warn("cannot prefetch an image", "stack", ref.Stack, "image", ref.Id, "error", err)
			}
		})
		if err != nil {
			return fmt.Errorf("cannot prefetch image %s: %w", imagearchive.ShortID(ref.Id), err)
		}
	}
	return nil
}

// queue is work that waits, without duplicates.
type queue struct {
	jobs chan job

	mu   sync.Mutex
	keys map[string]bool // of the jobs that wait or run
}

type job struct {
	key string
	do  func(context.Context)
}

func newQueue() *queue { return &queue{jobs: make(chan job, maxQueued), keys: map[string]bool{}} }

// add queues a job, unless one with the same key waits or runs.
func (q *queue) add(key string, do func(context.Context)) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.keys[key] {
		return nil
	}
	select {
	case q.jobs <- job{key, do}:
		q.keys[key] = true
		return nil
	default:
		return errors.New("too many images are waiting on this node")
	}
}

// run does one job after another until ctx ends.
func (q *queue) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case j := <-q.jobs:
			j.do(ctx)
			q.mu.Lock()
			delete(q.keys, j.key)
			q.mu.Unlock()
		}
	}
}
