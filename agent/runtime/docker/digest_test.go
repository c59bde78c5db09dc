package docker_test

import (
	"archive/tar"
	"bytes"
	"context"
	"io"
	"log"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/registry"
	"github.com/docker/docker/client"
	distribution "github.com/google/go-containerregistry/pkg/registry"

	"orch/agent/task"
	"orch/engine/api"
)

// build creates an image with one file and tags it.
func build(t *testing.T, c *client.Client, ref, content string) {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	_ = w.WriteHeader(&tar.Header{Name: "version", Mode: 0o644, Size: int64(len(content))})
	_, _ = io.WriteString(w, content)
	w.Close()
	made, err := c.ImageImport(t.Context(), image.ImportSource{Source: &b, SourceName: "-"}, ref, image.ImportOptions{})
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, made)
	made.Close()
}

// push builds an image and pushes it to the registry.
func push(t *testing.T, c *client.Client, ref, content string) {
	t.Helper()
	build(t, c, ref, content)
	auth, _ := registry.EncodeAuthConfig(registry.AuthConfig{})
	sent, err := c.ImagePush(t.Context(), ref, image.PushOptions{RegistryAuth: auth})
	if err != nil {
		t.Fatal(err)
	}
	defer sent.Close()
	if output, _ := io.ReadAll(sent); bytes.Contains(output, []byte(`"error"`)) {
		t.Fatalf("cannot push: %s", output)
	}
}

// TestResolve pushes a tag twice.
func TestResolve(t *testing.T) {
	c, cluster, _, secrets := daemon(t)
	rt := open(t, cluster, secrets)
	server := httptest.NewServer(distribution.New(distribution.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	ref := strings.TrimPrefix(server.URL, "http://") + "/app:1"
	remove := func(ref string) {
		_, _ = c.ImageRemove(context.Background(), ref, image.RemoveOptions{Force: true})
	}
	defer remove(ref)

	push(t, c, ref, "one")
	first := rt.Resolve(t.Context(), &api.ImageQuery{Image: ref, Pull: "missing"})
	if !strings.HasPrefix(first.Digest, "sha256:") || first.Local || first.Problem != "" {
		t.Fatalf("first: %v", first)
	}
	push(t, c, ref, "two")
	remove(ref) // so that only the registry has the image
	second := rt.Resolve(t.Context(), &api.ImageQuery{Image: ref, Pull: "missing"})
	if second.Digest == first.Digest || second.Digest == "" || second.Problem != "" {
		t.Errorf("second: %v after %v", second, first)
	}

	// A resolved image is pulled by its digest, though its tag has moved.
	tk := &task.Task{ID: "s/web.1#1", Stack: "s", Spec: &api.TaskSpec{Image: ref + "@" + first.Digest, Pull: "always"}}
	defer remove(tk.Spec.Image)
	if err := rt.Prepare(t.Context(), tk, nil); err != nil {
		t.Fatal(err)
	}
	has, err := c.ImageInspect(t.Context(), tk.Spec.Image)
	if err != nil || !strings.HasSuffix(strings.Join(has.RepoDigests, " "), first.Digest) {
		t.Errorf("pulled %v, %v", has.RepoDigests, err)
	}

	push(t, c, ref, "three")
	server.Close()
	third := rt.Resolve(t.Context(), &api.ImageQuery{Image: ref, Pull: "missing"})
	if third.Digest == "" || third.Digest == second.Digest || third.Problem == "" {
		t.Errorf("without the registry: %v", third)
	}
	// The image is on this node by its digest, so the registry isn't needed.
	if err := rt.Prepare(t.Context(), tk, nil); err != nil {
		t.Error(err)
	}
}
