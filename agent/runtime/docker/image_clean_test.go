package docker_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/agent/image/clean"
	"orch/agent/image/registrytest"
	"orch/agent/runtime/docker"
	"orch/agent/task"
	"orch/engine/api"
)

// cleaner gives the node a runtime with a ledger, and a leader that keeps some images.
func (n *node) cleaner(kept ...string) *clean.Cleaner {
	secrets, err := os.MkdirTemp("/dev/shm", "orch-test-")
	require.NoError(n, err)
	ledger := clean.Open(filepath.Join(n.TempDir(), "images.json"), slog.Default())
	n.rt, err = docker.New(docker.Config{Cluster: "images", SecretsDir: secrets, Ledger: ledger})
	require.NoError(n, err)
	n.Cleanup(func() { n.rt.Close(); os.RemoveAll(secrets) })
	ask := func(context.Context) (*api.ListKeptImagesResponse, error) {
		return &api.ListKeptImagesResponse{Refs: kept}, nil
	}
	return &clean.Cleaner{Ledger: ledger, Docker: n.rt, Kept: ask, Logger: slog.Default()}
}

func TestATagThatMovesKeepsItsOwner(t *testing.T) {
	n := newNode(t, registrytest.Open)
	pull := func(name, version string) string {
		ref := n.Host + "/" + name + ":1"
		if digest := n.publish(name, "1", name+version); strings.HasSuffix(name, "pinned") {
			ref += "@" + digest
		}
		spec := &api.TaskSpec{Image: ref, Pull: api.PullAlways}
		require.NoError(t, n.rt.Prepare(t.Context(), &task.Task{ID: "s/web.1#1", Stack: "s", Spec: spec}, nil))
		return ref
	}
	pull("user", "old") // without a ledger
	pull("user-pinned", "old")
	cleaner := n.cleaner()
	for _, name := range []string{"user", "user-pinned", "orch", "orch-pinned"} {
		query := &api.NodeImagesQuery{Remove: []string{pull(name, "new"), pull(name, "newer")}}
		_, err := cleaner.ListAndRemove(t.Context(), query)
		require.NoError(t, err)
		_, err = n.docker.ImageInspect(t.Context(), n.Host+"/"+name+":1")
		assert.Equal(t, strings.HasPrefix(name, "user"), err == nil, name)
	}
}

func TestCleaningRemovesOnlyWhatOrchPulled(t *testing.T) {
	n, ctx := newNode(t, registrytest.Open), t.Context()
	pinned := func(name string) string { return name + ":1@" + n.publish(name, "1", name) }
	earlier, tagged, used := pinned("earlier"), pinned("tagged"), pinned("used")
	kept, old := pinned("kept"), pinned("old")
	n.pull(earlier) // without a ledger, like a user

	cleaner := n.cleaner(n.Host + "/" + kept)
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
	listed, err := cleaner.ListAndRemove(ctx, query)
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

// `.ci/docker29` runs this with the other image store.
func TestAnImageHasOneContentInAllStores(t *testing.T) {
	n := newNode(t, registrytest.Open)
	n.Put("app", "1", map[string][]byte{"version": []byte("fixed")})
	n.pull("app:1")
	info, err := n.docker.ImageInspect(t.Context(), n.Host+"/app:1")
	require.NoError(t, err)
	require.Equal(t, uint64(0x828c09c0536c8dbd), docker.ContentOf(info))
}
