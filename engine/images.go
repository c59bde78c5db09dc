package engine

import (
	"context"
	"net"
	"net/http"
	"path/filepath"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/backup/cluster"
	"orch/engine/dispatch"
	"orch/engine/image"
	"orch/engine/image/keep"
	"orch/engine/image/layerfile"
	"orch/engine/membership/datadir"
	"orch/engine/security/ca"
	"orch/engine/security/registry"
)

// bulkTimeout is how long a connection that carries layers may be silent, and the time limit for the answer to a ping.
const bulkTimeout = 5 * time.Second

// newBulkTransport returns the transport for layers. They travel on connections of their own, so that forwarded
// requests never wait behind them.
func newBulkTransport(wallet *ca.Wallet) *http.Transport {
	return &http.Transport{
		IdleConnTimeout: 30 * time.Second, DisableCompression: true,
		TLSClientConfig: wallet.Client(ca.ProtoHTTP), ForceAttemptHTTP2: true,
		DialContext: (&net.Dialer{Timeout: handshakeTimeout}).DialContext, TLSHandshakeTimeout: handshakeTimeout,
		HTTP2: &http.HTTP2Config{SendPingTimeout: bulkTimeout, PingTimeout: bulkTimeout},
	}
}

// openImages returns the image store.
func (e *Engine) openImages(dispatcher *dispatch.Dispatcher) *image.Service {
	dir := filepath.Join(e.cfg.Folder.Dir, datadir.Layers)
	// A backup of the cluster's state makes hard links to layers. After a crash, they would keep deleted ones on disk.
	if err := cluster.Clean(dir); err != nil {
		e.cfg.Logger.Warn("cannot remove the files of an interrupted backup", "error", err)
	}
	return &image.Service{
		ID: e.id, View: e.store.View, Leads: e.serving.Load, Logger: e.cfg.Logger, KeptImages: e.keptImages,
		Digest: func(name string, value []byte) string { return e.key.Digest(name, value) },
		Files:  &layerfile.Store{Dir: dir, Room: func() (uint64, error) { return layerfile.DiskRoom(dir) }},
		Engines: func() (all []image.Engine) {
			for _, m := range e.store.Members() {
				all = append(all, image.Engine(m))
			}
			return all
		},
		Client: func(address string) apiconnect.ImageServiceClient {
			client := &http.Client{Transport: e.bulk}
			return apiconnect.NewImageServiceClient(client, "https://"+address, connect.WithGRPC())
		},
		// The view can be relied on once this engine knows a leader, has replayed its log, and has its own node.
		IsCurrent: func() bool {
			leader, _ := e.store.Leader()
			return leader != "" && e.store.Replayed() && e.store.View().Node(e.id) != nil
		},
		Ask:                dispatcher.AskWhenConnected,
		RegistryCredential: registry.Server{View: e.store.View, Key: e.key}.GetRegistryCredential,
	}
}

// stateBackups returns the loop that backs up the cluster's state with its images.
func (e *Engine) stateBackups() *cluster.Loop {
	return &cluster.Loop{
		Store: e.store, Key: e.key, Version: e.cfg.Version, Layers: e.images.Files, Link: e.images.Link,
		CacheDir: filepath.Join(e.cfg.Folder.Dir, datadir.BackupCache), Restored: e.cfg.Folder.Restored,
		Logger: e.cfg.Logger,
	}
}

// keptImages serves ListKeptImages. Its policy has the request forwarded to the leader.
func (e *Engine) keptImages(
	context.Context, *connect.Request[api.ListKeptImagesRequest],
) (*connect.Response[api.ListKeptImagesResponse], error) {
	return connect.NewResponse(keep.OnNodes(e.store.View())), nil
}

// prepareToLeave returns an error if the cluster can't spare an engine yet, either for its quorum or for its layers.
// It is for an engine that leaves of its own accord, and so can wait for its layers to be copied.
func (e *Engine) prepareToLeave(node string) error {
	if err := e.Member.PrepareToLeave(node); err != nil {
		return err
	}
	return e.images.CheckCopiesElsewhere(context.Background(), node)
}
