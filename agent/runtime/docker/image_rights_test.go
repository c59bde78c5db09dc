package docker_test

import (
	"context"
	"strings"

	dockerimage "github.com/docker/docker/api/types/image"
	"github.com/stretchr/testify/require"

	"orch/agent/image"
	"orch/agent/task"
	"orch/engine/api"
)

func (n *storedNode) keepsTeamsApart(base []byte) {
	t, ctx, row := n.t, n.t.Context(), n.add(nil, base, says("theirs"))
	named := func(name string, rights *api.ImageRights) *task.Task {
		run := n.task(row)
		run.Spec.Image, run.Spec.Images, run.Spec.Pull, run.ImageRights = name, nil, api.PullNever, rights
		return run
	}
	refuses := func(name string) {
		run := named(name, &api.ImageRights{Ids: []string{"sha256:" + strings.Repeat("0", 64)}})
		require.ErrorContains(t, n.rt.Prepare(ctx, run, nil), "may not run", name)
		_, err := n.rt.Start(ctx, run)
		require.ErrorContains(t, err, "may not run", name)
		_, err = n.rt.Console(ctx, run, &task.Command{}, nil)
		require.ErrorContains(t, err, "may not run", name)
	}
	tag, built := image.Tag(row.Id), n.task(row)
	built.ImageRights = &api.ImageRights{}
	require.Equal(t, "theirs", output(t, n.rt, built))
	info, err := n.daemon.ImageInspect(ctx, tag)
	require.NoError(t, err)
	for _, name := range append(info.RepoDigests, tag, info.ID, info.ID[:19], info.ID[7:], info.ID[7:19]) {
		refuses(name)
		for _, rights := range []*api.ImageRights{nil, {Ids: []string{row.Id}}, {Names: []string{name}}} {
			require.NoError(t, n.rt.Prepare(ctx, named(name, rights), nil))
		}
	}
	// Docker's classic store finds the image by this name, and the containerd store doesn't.
	err = n.rt.Prepare(ctx, named("docker.io/"+tag, &api.ImageRights{}), nil)
	require.Regexp(t, "may not run|never pulled", err)
	require.Equal(t, "theirs", output(t, n.rt, named(tag, &api.ImageRights{Ids: []string{row.Id}})))
	require.ErrorContains(t, n.rt.Prepare(ctx, named(image.Tag("0"), &api.ImageRights{}), nil), "never pulled")

	public := n.cluster + "-public:1"
	require.NoError(t, n.daemon.ImageTag(ctx, tag, public))
	defer n.daemon.ImageRemove(context.Background(), public, dockerimage.RemoveOptions{})
	require.Equal(t, "theirs", output(t, n.rt, named(public, &api.ImageRights{})))
	refuses(info.ID)
}
