package push

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"connectrpc.com/connect"
	"github.com/opencontainers/go-digest"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/api/layerchunk"
	"orch/engine/membership/enginepool"
	"orch/internal/imagearchive"
)

// cluster has engines that behave as image.proto says, each behind its own HTTP/2 server.
type cluster struct {
	engines []*engine
	client  clients.Cluster
	// fault is called at "begin", at "commit", and at "chunk N" once the cluster has received N chunks. Its error ends
	// the request.
	fault func(ctx context.Context, e *engine, at string) error

	mu     sync.Mutex // also guards the engines
	chunks int
}

type engine struct {
	apiconnect.UnimplementedClusterServiceHandler
	*cluster
	server  *httptest.Server
	partial map[string][]byte
	stored  map[string]bool
}

func newCluster(t *testing.T, engines int) *cluster {
	c := &cluster{fault: func(context.Context, *engine, string) error { return nil }}
	var addresses []string
	var config *tls.Config
	for range engines {
		e := &engine{cluster: c, partial: map[string][]byte{}, stored: map[string]bool{}}
		_, handler := apiconnect.NewClusterServiceHandler(e)
		e.server = httptest.NewUnstartedServer(handler)
		e.server.EnableHTTP2, e.server.Config.ErrorLog = true, log.New(io.Discard, "", 0)
		e.server.StartTLS()
		t.Cleanup(func() {
			e.server.CloseClientConnections()
			e.server.Close()
		})
		config = e.server.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
		c.engines, addresses = append(c.engines, e), append(addresses, e.server.Listener.Addr().String())
	}
	config.NextProtos = []string{"h2"}
	pool := enginepool.New(func() []string { return addresses }, config)
	pool.Transport.(*http.Transport).HTTP2 = nil // on a busy machine, pings would add faults
	c.client = apiconnect.NewClusterServiceClient(pool, enginepool.URL, clients.ClientOptions())
	return c
}

// received returns the number of chunks that the engines have received.
func (c *cluster) received() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.chunks
}

// disconnect closes the engine's connections.
func (e *engine) disconnect() error {
	e.server.CloseClientConnections()
	return errors.New("nobody receives this")
}

// kill ends the engine for good.
func (e *engine) kill() error {
	e.mu.Lock()
	clear(e.stored)
	e.mu.Unlock()
	e.server.Listener.Close()
	return e.disconnect()
}

func (c *cluster) missing(ids ...string) (missing []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range ids {
		held := false
		for _, e := range c.engines {
			held = held || e.stored[id]
		}
		if !held {
			missing = append(missing, id)
		}
	}
	return missing
}

func (e *engine) BeginPush(
	ctx context.Context, r *connect.Request[api.BeginPushRequest],
) (*connect.Response[api.BeginPushResponse], error) {
	if err := e.fault(ctx, e, "begin"); err != nil {
		return nil, err
	}
	var out api.BeginPushResponse
	for _, layer := range r.Msg.Layers {
		out.Missing = append(out.Missing, e.missing(layer.DiffId)...)
	}
	return connect.NewResponse(&out), nil
}

func (e *engine) PushLayer(
	ctx context.Context, s *connect.BidiStream[api.PushLayerRequest, api.PushLayerResponse],
) error {
	if encoding := s.RequestHeader().Get("Grpc-Encoding"); encoding != "" && encoding != "identity" {
		return fmt.Errorf("chunks are compressed again with %s", encoding)
	}
	if _, limited := ctx.Deadline(); limited {
		return errors.New("the upload has a deadline")
	}
	first, err := s.Receive()
	if err != nil {
		return err
	}
	id := first.GetDiffId()
	e.mu.Lock()
	layer := bytes.Clone(e.partial[id])
	e.mu.Unlock()
	if err := s.Send(&api.PushLayerResponse{Offset: uint64(len(layer))}); err != nil {
		return err
	}
	for {
		r, err := s.Receive()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		data, err := layerchunk.Decode(nil, r.GetChunk().GetFrame())
		if err != nil {
			return err
		}
		layer = append(layer, data...)
		e.mu.Lock()
		e.partial[id], e.chunks = layer, e.chunks+1
		at := fmt.Sprint("chunk ", e.chunks)
		e.mu.Unlock()
		if err := e.fault(ctx, e, at); err != nil {
			return err
		}
	}
	if digest.FromBytes(layer).String() != id {
		return connect.NewError(connect.CodeInvalidArgument, errors.New("wrong hash"))
	}
	e.mu.Lock()
	e.stored[id] = true
	e.mu.Unlock()
	return s.Send(&api.PushLayerResponse{Offset: uint64(len(layer)), Stored: true})
}

func (e *engine) CommitImage(
	ctx context.Context, r *connect.Request[api.CommitImageRequest], s *connect.ServerStream[api.CommitImageResponse],
) error {
	config, err := imagearchive.ParseConfig(r.Msg.Config)
	if err != nil {
		return err
	}
	if err := s.Send(&api.CommitImageResponse{Synced: 1, Needed: 2}); err != nil {
		return err
	}
	if err := e.fault(ctx, e, "commit"); err != nil {
		return err
	}
	if missing := e.missing(config.DiffIDs...); len(missing) > 0 {
		return s.Send(&api.CommitImageResponse{Missing: missing})
	}
	image := &api.Image{Stack: r.Msg.Stack, Id: config.ID, Config: config.JSON, Sources: r.Msg.Sources}
	return s.Send(&api.CommitImageResponse{Synced: 2, Needed: 2, Image: image})
}

// layerOf returns a layer of some chunks that can't be compressed.
func layerOf(seed byte, chunks int) []byte {
	layer := make([]byte, chunks*layerchunk.Size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(layer) // never fails
	return layer
}

// imageOf returns an image from an archive in the layout of the Docker Image Specification.
func imageOf(t *testing.T, layers ...[]byte) *imagearchive.Image {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	add := func(name string, content []byte) {
		_ = w.WriteHeader(&tar.Header{Name: name, Size: int64(len(content))}) // Read reports any fault
		_, _ = w.Write(content)
	}
	var ids []string
	for n, layer := range layers {
		ids = append(ids, digest.FromBytes(layer).String())
		add(ids[n], layer)
	}
	list, _ := json.Marshal(ids)
	add("config", fmt.Appendf(nil, `{"os": "linux", "architecture": "amd64", "rootfs": {"diff_ids": %s}}`, list))
	add("manifest.json", fmt.Appendf(nil, `[{"Config": "config", "Layers": %s}]`, list))
	_ = w.Close()
	a, err := imagearchive.Read(&archive, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close() })
	return a.Images[0]
}
