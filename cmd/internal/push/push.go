// Package push sends images to a cluster: only the layers that it lacks, compressed, and once. A push continues where
// it stopped after a lost connection, at another engine if need be. Pushes may run concurrently.
package push

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/api/layerchunk"
	"orch/internal/imagearchive"
)

// commitRounds is how often a push commits. Each further round follows the loss of an engine with the only copy of a
// layer.
const commitRounds = 5

// ErrLayersMissing is returned by Tag if no engine has some of the image's layers. The image has to be pushed whole.
var ErrLayersMissing = errors.New("the engines lack layers of the image")

// Request is an image to push.
type Request struct {
	Stack    string
	Name     string // of the build, for people
	Image    *imagearchive.Image
	Sources  []string  // as in api.Image
	Progress io.Writer // gets the progress, and a line at the end; nil: nothing is shown
}

// Image pushes an image of an archive for a stack, and returns its row once a majority of the engines has it. If ctx
// ends, it returns the context's error at once.
func Image(ctx context.Context, client clients.Cluster, r Request) (*api.Image, error) {
	return newPusher(client, r, usualPace).run(ctx)
}

// Tag adds sources to a stored image, without sending a layer. If the image belongs to another stack, stack gets its
// own row for it, which Tag returns.
func Tag(
	ctx context.Context, client clients.Cluster, stack string, image *api.Image, sources []string,
) (*api.Image, error) {
	p := newPusher(client, Request{Stack: stack, Sources: sources}, usualPace)
	if image.Stack != stack {
		p.from = image.Stack
	}
	last, err := p.commit(ctx, image.Config)
	if err != nil {
		return nil, err
	}
	if last.Image == nil {
		return nil, ErrLayersMissing
	}
	return last.Image, nil
}

// pusher is one push.
type pusher struct {
	Request
	client  clients.Cluster
	pace    pace
	display *display
	from    string // as in api.CommitImageRequest
}

func newPusher(client clients.Cluster, r Request, pace pace) *pusher {
	return &pusher{Request: r, client: client, pace: pace, display: newDisplay(r)}
}

func (p *pusher) run(ctx context.Context) (*api.Image, error) {
	defer p.display.clear()
	layers := distinctLayers(p.Image)
	missing, err := p.begin(ctx, layers)
	if err != nil {
		return nil, err
	}
	for range commitRounds {
		if err := p.sendAll(ctx, missing); err != nil {
			return nil, err
		}
		last, err := p.commit(ctx, p.Image.JSON)
		if err != nil {
			return nil, err
		}
		if last.Image != nil {
			p.display.finish(len(layers))
			return last.Image, nil
		}
		missing = last.Missing
	}
	return nil, fmt.Errorf("the engines lost layers of the image %d times in a row: run `orch doctor`",
		commitRounds)
}

// distinctLayers returns each layer of an image once, with an estimate from above of its size on an engine's disk.
func distinctLayers(image *imagearchive.Image) []*api.Layer {
	var layers []*api.Layer
	for n, id := range image.DiffIDs {
		if slices.Index(image.DiffIDs, id) < n {
			continue
		}
		size := uint64(image.LayerSize(n))
		// Chunks have headers, and may be larger than a layer that the archive holds compressed as a whole.
		layers = append(layers, &api.Layer{DiffId: id, Stored: size + size/16 + 1024})
	}
	return layers
}

// begin returns the diff ids of the layers that the cluster lacks.
func (p *pusher) begin(ctx context.Context, layers []*api.Layer) (missing []string, err error) {
	err = p.persist(ctx, func(ctx context.Context, _ func(int64)) error {
		out, err := clients.Call(ctx, p.client.BeginPush, &api.BeginPushRequest{Stack: p.Stack, Layers: layers})
		if err == nil {
			missing = out.Missing
		}
		return err
	})
	return missing, err
}

// sendAll sends the layers with these diff ids, each once.
func (p *pusher) sendAll(ctx context.Context, ids []string) error {
	var indexes []int
	var total int64
	for _, id := range ids {
		n := slices.Index(p.Image.DiffIDs, id)
		if n < 0 {
			return fmt.Errorf("the cluster asks for layer %.80q, which is not part of the image", id)
		}
		if !slices.Contains(indexes, n) {
			indexes = append(indexes, n)
			total += p.Image.LayerSize(n)
		}
	}
	var done int64
	for i, n := range indexes {
		err := p.persist(ctx, func(ctx context.Context, reached func(int64)) error {
			return p.send(ctx, n, func(offset, read, sent int64) {
				reached(offset)
				p.display.sending(i+1, len(indexes), float64(done+read)/float64(total), sent)
			})
		})
		if err != nil {
			return err
		}
		done += p.Image.LayerSize(n)
		p.display.pushed[n] = true
	}
	return nil
}

// send makes one attempt to upload a layer. After each chunk, it calls progress with the offset in the uncompressed
// layer, how much of the layer in the archive it has read, and the chunk's compressed size.
func (p *pusher) send(ctx context.Context, n int, progress func(offset, read, sent int64)) error {
	content, read, err := p.Image.OpenLayerCounted(n)
	if err != nil {
		return &layerchunk.ReadError{Err: err}
	}
	defer content.Close()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := p.pace.watch(cancel)
	defer watchdog.Stop()
	stream := p.client.PushLayer(ctx)
	// Once a response has begun, net/http doesn't watch the context of a request whose body is still open.
	context.AfterFunc(ctx, func() { _ = stream.CloseResponse() })
	err = layerchunk.Push(stream, p.Image.DiffIDs[n], content, func(offset, sent int64) {
		watchdog.Reset(p.pace.stall)
		progress(offset, read(), sent)
	})
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// commit returns the last response of CommitImage, which has either the image or missing layers. It doesn't limit how
// long the engines copy layers: the leader watches that, and pings notice a dead connection.
func (p *pusher) commit(ctx context.Context, config []byte) (last *api.CommitImageResponse, err error) {
	request := &api.CommitImageRequest{Stack: p.Stack, Config: config, Sources: p.Sources, From: p.from}
	err = p.persist(ctx, func(ctx context.Context, reached func(int64)) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := p.client.CommitImage(ctx, connect.NewRequest(request))
		if err != nil {
			return err
		}
		defer stream.Close()
		for stream.Receive() {
			last = stream.Msg()
			if last.Image != nil || len(last.Missing) > 0 {
				stream.Receive() // lets the engine finish the request, so that it doesn't record it as canceled
				return nil
			}
			reached(int64(last.Synced))
			p.display.copying(last.Synced, last.Needed)
		}
		if err := stream.Err(); err != nil {
			return err
		}
		return errors.New("the engine ended the push without storing the image")
	})
	return last, err
}
