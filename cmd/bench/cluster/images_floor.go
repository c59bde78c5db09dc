package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"orch/cmd/internal/testhosts"
	"orch/internal/imagearchive"
)

// loadNextLayer builds another image, and returns how long the servers' Dockers take to load its top layer, all at
// once. They must have its base. The archive is ready in memory, so the time includes no transfer.
func loadNextLayer(ctx context.Context, l *laptop) (time.Duration, error) {
	name := fmt.Sprintf("localhost/orch-bench/floor:%d", l.version)
	if err := l.buildNext(ctx, name); err != nil {
		return 0, err
	}
	saved, err := l.save(ctx, name)
	if err != nil {
		return 0, err
	}
	archive, err := archiveOfTopLayer(saved.Images[0], name)
	// The file is closed first, or the disk might write the whole image while the loads are timed.
	if err := errors.Join(err, saved.Close()); err != nil {
		return 0, err
	}

	started := time.Now()
	var all errgroup.Group
	for _, h := range l.cluster.Hosts {
		all.Go(func() error { return loadArchive(ctx, l.cluster.world, h, name, archive) })
	}
	err = all.Wait()
	return time.Since(started), err
}

// archiveOfTopLayer returns the archive that an agent gives to a Docker that has all other layers of an image.
func archiveOfTopLayer(image *imagearchive.Image, name string) ([]byte, error) {
	contents := imagearchive.Contents{Config: image.Config, Tag: name, Skip: len(image.DiffIDs) - 1}
	// The containerd store may save layers compressed, so their sizes are only known once they have been read.
	for n := range image.DiffIDs {
		size, err := copyLayer(io.Discard, image, n)
		if err != nil {
			return nil, err
		}
		contents.Sizes = append(contents.Sizes, size)
	}
	var archive bytes.Buffer
	err := imagearchive.Write(&archive, contents, func(n int, w io.Writer) error {
		_, err := copyLayer(w, image, n)
		return err
	})
	return archive.Bytes(), err
}

// copyLayer writes the uncompressed content of a layer, and returns its size.
func copyLayer(w io.Writer, image *imagearchive.Image, n int) (int64, error) {
	layer, err := image.OpenLayer(n)
	if err != nil {
		return 0, err
	}
	defer layer.Close()
	return io.Copy(w, layer)
}

// loadArchive loads the image with a name through Docker's API, as an agent does.
func loadArchive(ctx context.Context, w *world, h *testhosts.Host, name string, archive []byte) error {
	const url = "http://docker/images/load?quiet=1"
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(archive))
	if err != nil {
		return err
	}
	response, err := w.clients[h].Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	output, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	// The status is 200 even if the load has failed.
	if err := w.ask(ctx, h, http.MethodGet, "/images/"+name+"/json", nil, nil); err != nil {
		return fmt.Errorf("docker load on %s: %s: %w", h.Name, bytes.TrimSpace(output), err)
	}
	return nil
}
