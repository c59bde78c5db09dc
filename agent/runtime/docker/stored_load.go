package docker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/client"

	"orch/agent/task"
)

// imageStore implements Docker of package agent/image.
type imageStore struct {
	r *Runtime

	mu     sync.Mutex
	layers map[string][]string // diff ids by Docker's id of an image; it is replaced, never modified
}

// CountLayers returns the length of the longest chain of layers that an image shares with one of Docker's.
//
// With the containerd store, only stored images count. It keeps the layers of other images compressed, under other
// digests, so an image that relied on them would run, but `docker save` couldn't supply it to an engine.
func (s *imageStore) CountLayers(ctx context.Context, diffIDs []string) (int, error) {
	daemon, err := s.r.recentTraits(ctx)
	if err != nil {
		return 0, s.r.plain(err)
	}
	all, err := s.r.docker().ImageList(ctx, image.ListOptions{})
	if err != nil {
		return 0, fmt.Errorf("cannot list Docker's images: %w", s.r.plain(err))
	}
	s.mu.Lock()
	known := s.layers
	s.mu.Unlock()
	longest, current := 0, map[string][]string{}
	for _, listed := range all {
		if daemon.containerd && !isStored(listed.RepoTags) {
			continue
		}
		layers, found := known[listed.ID]
		if !found {
			info, err := s.r.docker().ImageInspect(ctx, listed.ID)
			if err != nil {
				continue // an image that is gone or broken has no layers to offer
			}
			layers = info.RootFS.Layers
		}
		current[listed.ID] = layers
		longest = max(longest, commonPrefixLength(layers, diffIDs))
	}
	s.mu.Lock()
	s.layers = current
	s.mu.Unlock()
	return longest, ctx.Err()
}

func commonPrefixLength(a, b []string) int {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// Load loads an archive. After a failure, Docker doesn't have the tag.
func (s *imageStore) Load(ctx context.Context, tag string, archive io.Reader) error {
	response, err := s.r.docker().ImageLoad(ctx, archive, client.ImageLoadWithQuiet(true))
	if err != nil {
		isRejected := strings.HasPrefix(err.Error(), "Error response from daemon")
		if !isRejected { // the connection has failed, which says nothing about the image
			return task.OfHost(s.r.plain(err))
		}
		return s.r.plain(err)
	}
	defer response.Body.Close()
	err = readLoad(response.Body)
	if err != nil && ctx.Err() == nil {
		// The containerd store keeps an image that it couldn't unpack, and the next task would take it for loaded.
		_, removeErr := s.r.docker().ImageRemove(ctx, tag, image.RemoveOptions{})
		if removeErr != nil && !isNotFound(removeErr) {
			s.r.log.Warn("cannot remove an image that failed to load", "image", tag, "error", s.r.plain(removeErr))
		}
	}
	return err
}

// readLoad returns the error in the response to a load, whose status is 200 in any case. The containerd store reports a
// failure to unpack as ordinary output (github.com/moby/moby, daemon/containerd/image_exporter.go).
func readLoad(body io.Reader) error {
	for dec := json.NewDecoder(body); ; {
		var m struct {
			streamError
			Stream string
		}
		switch err := dec.Decode(&m); {
		case err == io.EOF:
			return nil
		case err != nil:
			return task.OfHost(fmt.Errorf("cannot read Docker's response: %w", err))
		case m.failure() != "":
			return errors.New(m.failure())
		case strings.HasPrefix(m.Stream, "Error unpacking image"):
			return errors.New(strings.TrimSpace(m.Stream))
		}
	}
}
