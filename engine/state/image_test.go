package state_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func putImage(stack, id string, sources ...string) *api.Command {
	return &api.Command{Kind: &api.Command_PutImage{PutImage: &api.Image{Stack: stack, Id: id, Sources: sources}}}
}

func removeImage(stack, id string, pushedAt int64) *api.Command {
	m := &api.RemoveImage{Stack: stack, Id: id, PushedAt: at(pushedAt)}
	return &api.Command{Kind: &api.Command_RemoveImage{RemoveImage: m}}
}

func TestImagesRememberTheirNewestSources(t *testing.T) {
	s, apply := applier(t)
	apply(1, putImage("", "x"), "needs a stack and an id")
	apply(1, putImage("app", "x", "a", "b"), "")
	apply(2, putImage("app", "x", "a", "c"), "")
	apply(3, putImage("app2", "x", "d"), "")
	require.Len(t, s.View().ImagesOf("app"), 1)
	require.Equal(t, []string{"b", "a", "c"}, s.View().Image("app", "x").Sources)
	for i := range 31 {
		apply(4, putImage("app", "x", fmt.Sprint(i)), "")
	}
	require.Equal(t, []string{"c", "0"}, s.View().Image("app", "x").Sources[:2])

	apply(5, removeImage("app", "x", 2), "was just pushed again")
	apply(5, removeImage("app", "x", 4), "")
	apply(5, removeImage("app", "x", 4), "")
	require.Len(t, s.View().Images(), 1)
}

// In whichever order a release and a removal are applied, no release names an image without a row.
func TestReleasesKeepTheirImages(t *testing.T) {
	_, apply := applier(t)
	release := func() *api.Command {
		side := &api.Sidecar{Name: "proxy", Task: &api.TaskSpec{Images: []*api.PlatformImage{{Id: "y"}}}}
		task := &api.TaskSpec{Images: []*api.PlatformImage{{Id: "x"}}, Sidecars: []*api.Sidecar{side}}
		stack := &api.StackSpec{Name: "shop", Services: []*api.ServiceSpec{{Name: "web", Task: task}}}
		return &api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
			Release: &api.Release{Stack: "shop", Spec: stack}, Versions: map[string]string{"web": "v1"},
		}}}
	}
	apply(1, putImage("app", "x"), "")
	apply(1, release(), "no longer has image x")
	apply(1, putImage("shop", "x"), "")
	apply(1, release(), "no longer has image y")
	apply(1, putImage("shop", "y"), "")
	apply(1, release(), "")
	apply(2, removeImage("shop", "x", 1), "uses image x")
	apply(2, removeImage("shop", "y", 1), "uses image y")
	apply(2, removeImage("app", "x", 1), "")
}
