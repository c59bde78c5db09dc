package docker_test

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"sync"
	"testing"

	"connectrpc.com/connect"
	"github.com/opencontainers/go-digest"

	"orch/agent/session/engines"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/api/layerchunk"
)

// imageCluster is two engines that serve the same images, as engine/api/image.proto describes it.
type imageCluster struct {
	engines  *engines.Set
	supplied chan []byte // receives each layer that a node supplies

	mu      sync.Mutex
	rows    map[string]*api.Image
	layers  map[string][]byte
	sent    map[string]int // bytes of chunks that no fault has touched, by diff id
	down    bool
	faulty  *imageEngine // the first that was asked for a layer since setFault
	fault   chunkFault
	fetched func() // is called at the start of each FetchLayer
}

// chunkFault returns the frame to send for a chunk, or the error with which to end the stream.
type chunkFault func(ctx context.Context, data []byte) ([]byte, error)

type imageEngine struct {
	apiconnect.UnimplementedImageServiceHandler
	*imageCluster
}

func newImageCluster(t *testing.T) *imageCluster {
	c := &imageCluster{
		supplied: make(chan []byte, 8),
		rows:     map[string]*api.Image{}, layers: map[string][]byte{}, sent: map[string]int{},
	}
	var addresses []string
	var client *http.Client // all test servers have the same certificate
	for range 2 {
		_, handler := apiconnect.NewImageServiceHandler(&imageEngine{imageCluster: c})
		server := httptest.NewUnstartedServer(handler)
		server.EnableHTTP2 = true
		server.StartTLS()
		t.Cleanup(server.Close)
		addresses, client = append(addresses, server.Listener.Addr().String()), server.Client()
	}
	c.engines = &engines.Set{HTTP: client, Addresses: func() []string { return addresses }}
	return c
}

// layerWith returns a layer with one file, and enough random bytes to take three chunks.
func layerWith(name string, content []byte) []byte {
	noise := make([]byte, 2*layerchunk.Size)
	rand.Read(noise)
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for name, content := range map[string][]byte{name: content, "noise": noise} {
		_ = w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(content))})
		_, _ = w.Write(content)
	}
	w.Close()
	return b.Bytes()
}

// add stores an image for this machine's platform.
func (c *imageCluster) add(settings map[string]any, layers ...[]byte) *api.Image {
	c.mu.Lock()
	defer c.mu.Unlock()
	row := &api.Image{Stack: "suite", Platform: "linux/" + runtime.GOARCH}
	var diffIDs []string
	for _, content := range layers {
		id := digest.FromBytes(content).String()
		c.layers[id], diffIDs = content, append(diffIDs, id)
		row.Layers = append(row.Layers, &api.Layer{DiffId: id, Size: uint64(len(content))})
	}
	row.Config, _ = json.Marshal(map[string]any{
		"os": "linux", "architecture": runtime.GOARCH, "config": settings,
		"rootfs": map[string]any{"type": "layers", "diff_ids": diffIDs},
	})
	row.Id = digest.FromBytes(row.Config).String()
	c.rows[row.Id] = row
	return row
}

// change calls f while no engine reads the cluster.
func (c *imageCluster) change(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

// setFault makes the next engine that is asked for a layer fail at the second chunk of each.
func (c *imageCluster) setFault(f chunkFault) { c.change(func() { c.faulty, c.fault = nil, f }) }

// copies returns how often the engines have sent a layer.
func (c *imageCluster) copies(layer []byte) float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return float64(c.sent[digest.FromBytes(layer).String()]) / float64(len(layer))
}

func (e *imageEngine) DescribeImage(
	_ context.Context, r *connect.Request[api.DescribeImageRequest],
) (*connect.Response[api.DescribeImageResponse], error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	row := e.rows[r.Msg.Image.Id]
	switch {
	case e.down:
		return nil, connect.NewError(connect.CodeUnavailable, errors.New("it is down"))
	case row == nil || row.Stack != r.Msg.Image.Stack:
		return nil, connect.NewError(connect.CodeNotFound, errors.New("no such image"))
	}
	return connect.NewResponse(&api.DescribeImageResponse{Image: row}), nil
}

func (e *imageEngine) FetchLayer(
	ctx context.Context, r *connect.Request[api.FetchLayerRequest], out *connect.ServerStream[api.LayerChunk],
) error {
	var content []byte
	var fault chunkFault
	e.change(func() {
		if e.faulty == nil {
			e.faulty = e
		}
		if content = e.layers[r.Msg.DiffId]; e.faulty == e {
			fault = e.fault
		}
		if e.fetched != nil {
			e.fetched()
		}
	})
	if content == nil {
		return connect.NewError(connect.CodeNotFound, errors.New("it lacks the layer"))
	}
	for at := int(r.Msg.Offset); at < len(content); at += layerchunk.Size {
		data := content[at:min(at+layerchunk.Size, len(content))]
		frame, err := layerchunk.Encode(nil, data), error(nil)
		if fault != nil && at == layerchunk.Size {
			if frame, err = fault(ctx, data); err != nil {
				return err
			}
		} else if fault == nil || at == 0 {
			e.change(func() { e.sent[r.Msg.DiffId] += len(data) })
		}
		if err := out.Send(&api.LayerChunk{Frame: frame}); err != nil {
			return err
		}
	}
	return nil
}

func (e *imageEngine) SupplyLayer(
	_ context.Context, stream *connect.BidiStream[api.PushLayerRequest, api.PushLayerResponse],
) error {
	if _, err := stream.Receive(); err != nil {
		return err
	}
	if err := stream.Send(&api.PushLayerResponse{}); err != nil {
		return err
	}
	for content := []byte(nil); ; {
		m, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			e.supplied <- content
			return stream.Send(&api.PushLayerResponse{Offset: uint64(len(content)), Stored: true})
		} else if err != nil {
			return err
		}
		data, err := layerchunk.Decode(nil, m.GetChunk().GetFrame())
		if err != nil {
			return err
		}
		content = append(content, data...)
	}
}
