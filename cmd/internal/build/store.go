package build

import (
	"context"
	"errors"
	"fmt"
	"io"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/push"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/imagearchive"
)

// Store holds the images of one stack.
type Store interface {
	// Find returns what each build needs and has. Sources and results are by the key of the build.
	Find(ctx context.Context, sources map[string]string) (map[string]*api.FoundImages, error)
	// Push stores an image. name is for messages.
	Push(ctx context.Context, name string, image *imagearchive.Image, sources []string) (*api.Image, error)
	// Tag adds sources to a stored image, or returns push.ErrLayersMissing. If the image belongs to another stack, the
	// store's stack gets its own row for it.
	Tag(ctx context.Context, image *api.Image, sources []string) (*api.Image, error)
}

// Cluster is the Store of a stack in a cluster.
type Cluster struct {
	Client   clients.Cluster
	Stack    *api.StackSpec
	From     string // as in Options
	Progress io.Writer
}

// errOldEngine is returned if the engines don't know builds.
var errOldEngine = errors.New("the playbook uses build(), which needs a newer orch on the cluster: " +
	"`orch upgrade` installs it. Until then, use an image from a registry")

// Find implements Store.
func (c Cluster) Find(ctx context.Context, sources map[string]string) (map[string]*api.FoundImages, error) {
	stack := proto.CloneOf(c.Stack)
	for _, config := range stack.Configs {
		config.Content = nil // it may be large, and the search doesn't need it
	}
	request := &api.FindImagesRequest{Spec: stack, Sources: sources, From: c.From}
	r, err := clients.Call(ctx, c.Client.FindImages, request)
	if connect.CodeOf(err) == connect.CodeUnimplemented {
		return nil, errOldEngine
	} else if err != nil {
		return nil, err
	}
	found := map[string]*api.FoundImages{}
	for _, b := range r.Builds {
		found[b.Key] = b
	}
	for _, b := range spec.Builds(stack) {
		if found[b.Key] == nil { // the engine doesn't know all fields that the key covers
			return nil, fmt.Errorf("%s has arguments that need a newer orch on the cluster: `orch upgrade` installs it",
				spec.BuildName(b.Spec))
		}
	}
	return found, nil
}

// Push implements Store.
func (c Cluster) Push(
	ctx context.Context, name string, image *imagearchive.Image, sources []string,
) (*api.Image, error) {
	return push.Image(ctx, c.Client, push.Request{
		Stack: c.Stack.Name, Name: name, Image: image, Sources: sources, Progress: c.Progress,
	})
}

// Tag implements Store.
func (c Cluster) Tag(ctx context.Context, image *api.Image, sources []string) (*api.Image, error) {
	return push.Tag(ctx, c.Client, c.Stack.Name, image, sources)
}
