package cluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"orch/cmd/internal/socket"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/api/layerchunk"
	"orch/engine/membership/datadir"
)

// pushImage pushes an image with a new layer through a host's socket, and returns the name of the layer's file.
func (f *fleet) pushImage(at string) string {
	f.Helper()
	must := func(err error) {
		f.Helper()
		if err != nil {
			f.Fatal(err)
		}
	}
	content := make([]byte, 3*layerchunk.Size+1)
	rand.Read(content)
	sum := fmt.Sprintf("%x", sha256.Sum256(content))
	id := "sha256:" + sum
	conns := socket.Client(func(ctx context.Context) (net.Conn, error) { return socket.Dial(ctx, f.home(at)) })
	defer conns.CloseIdleConnections()
	client := apiconnect.NewClusterServiceClient(conns, "http://orch", connect.WithGRPC())
	begun, err := client.BeginPush(f.Context(), connect.NewRequest(&api.BeginPushRequest{
		Stack: "shop", Layers: []*api.Layer{{DiffId: id, Stored: uint64(len(content))}},
	}))
	must(err)
	if len(begun.Msg.Missing) != 1 {
		f.Fatalf("missing are %q", begun.Msg.Missing)
	}
	upload := client.PushLayer(f.Context())
	defer upload.CloseResponse()
	must(layerchunk.Push(upload, id, bytes.NewReader(content), func(_, _ int64) {}))
	config := fmt.Appendf(nil, `{"os":"linux","architecture":"amd64","rootfs":{"diff_ids":[%q,%q]}}`, id, id)
	commit, err := client.CommitImage(f.Context(),
		connect.NewRequest(&api.CommitImageRequest{Stack: "shop", Config: config}))
	must(err)
	defer commit.Close()
	var image *api.Image
	for commit.Receive() {
		image = commit.Msg().Image
	}
	must(commit.Err())
	if len(image.GetLayers()) != 2 || image.Layers[1].Size != uint64(len(content)) {
		f.Fatalf("the row is %v", image)
	}
	return sum + ".zst"
}

func (f *fleet) hasLayer(name, file string) bool {
	_, err := os.Stat(filepath.Join(f.home(name), datadir.Layers, file))
	return err == nil
}

func TestImagesFollowTheEngines(t *testing.T) {
	f := newFleet(t)
	f.init("n1")
	first := f.pushImage("n1")
	if out := f.on("n1", "audit"); !strings.Contains(out, "an image of stack shop") {
		t.Errorf("the audit log lacks the push:\n%s", out)
	}
	token := f.token("n1", "engine")
	f.join("n2", "n1", token)
	f.join("n3", "n1", token)
	f.voters("n1", "n1", "n2", "n3")
	if !f.hasLayer("n2", first) || !f.hasLayer("n3", first) {
		t.Fatal("an engine votes without the layer")
	}

	f.kill("n1")
	leader := ""
	f.eventually("another engine leads", func() bool { leader = f.leader("n2"); return leader != "n1" })
	second := f.pushImage(map[string]string{"n2": "n3", "n3": "n2"}[leader])
	if !f.hasLayer("n2", second) || !f.hasLayer("n3", second) {
		t.Fatal("a push was acknowledged without a majority")
	}
	f.start("n1")
	f.eventually("n1 has caught up", func() bool { return f.hasLayer("n1", second) })
	f.voters("n2", "n1", "n2", "n3")

	f.on("n2", "node", "demote", "n1")
	f.eventually("n1 has deleted its layers", func() bool { return !f.hasLayer("n1", first) })
}
