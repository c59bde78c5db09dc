package docker_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/stretchr/testify/require"

	"orch/agent/image/clean"
	"orch/agent/image/registrytest"
	"orch/agent/runtime/docker"
	"orch/engine/api"
)

func TestCleaningRemovesOnlyWhatOrchPulled(t *testing.T) {
	n, ctx := newNode(t, registrytest.Open), t.Context()
	pinned := func(name string) string { return name + ":1@" + n.publish(name, "1", name) }
	earlier, tagged, used := pinned("earlier"), pinned("tagged"), pinned("used")
	kept, old := pinned("kept"), pinned("old")
	n.pull(earlier) // without a ledger, like a user

	secrets, err := os.MkdirTemp("/dev/shm", "orch-test-")
	require.NoError(t, err)
	defer os.RemoveAll(secrets)
	ledger := clean.Open(filepath.Join(t.TempDir(), "images.json"), slog.Default())
	n.rt, err = docker.New(docker.Config{Cluster: "images", SecretsDir: secrets, Ledger: ledger})
	require.NoError(t, err)
	defer n.rt.Close()
	n.publish("alias", "1", "earlier") // the same image in another repository
	n.publish("plain", "1", "plain")
	all := []string{earlier, "alias:1", tagged, used, kept, old, "plain:1"}
	query := &api.NodeImagesQuery{}
	for _, name := range all {
		n.pull(name)
		query.Remove = append(query.Remove, n.Host+"/"+name)
	}
	require.NoError(t, n.docker.ImageTag(ctx, n.Host+"/"+tagged, n.Host+"/tagged:mine"))
	config := &container.Config{Image: n.Host + "/" + used, Cmd: []string{"never-started"}}
	created, err := n.docker.ContainerCreate(ctx, config, nil, nil, nil, "")
	require.NoError(t, err)
	defer func() { require.NoError(t, n.docker.ContainerRemove(ctx, created.ID, container.RemoveOptions{})) }()

	ids := map[string]string{}
	for _, name := range all {
		info, err := n.docker.ImageInspect(ctx, n.Host+"/"+name)
		require.NoError(t, err)
		ids[name] = info.ID
	}
	cleaner := clean.Cleaner{Ledger: ledger, Docker: n.rt, Logger: slog.Default()}
	cleaner.Kept = func(context.Context) (*api.ListKeptImagesResponse, error) {
		return &api.ListKeptImagesResponse{Refs: []string{n.Host + "/" + kept}}, nil
	}
	listed, err := cleaner.Answer(ctx, query)
	require.NoError(t, err)
	require.Len(t, listed, 5)
	for _, name := range all {
		isGone := name == old || name == "plain:1"
		_, byID := n.docker.ImageInspect(ctx, ids[name])
		_, byName := n.docker.ImageInspect(ctx, n.Host+"/"+name)
		require.Equal(t, []bool{isGone, isGone}, []bool{byID != nil, byName != nil}, "%s: %v", name, listed)
	}

	n.pull(old) // the runtime must not remember that it had the image
	_, err = n.docker.ImageInspect(ctx, n.Host+"/"+old)
	require.NoError(t, err)
	use, err := n.rt.DiskUse(ctx)
	require.NoError(t, err)
	require.True(t, use > 0 && use <= 1, use)
}
