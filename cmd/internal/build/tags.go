package build

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// repository holds the tags of builds in the Docker that made them.
	repository = "localhost/orch/build"
	// temporaryTag starts the tag that identifies an image until it is pushed.
	temporaryTag = repository + ":tmp-"
	// cacheLifetime is how long this machine keeps the tag and the alias of a build that isn't repeated.
	cacheLifetime = 7 * 24 * time.Hour
)

// cacheTag returns the tag of the latest image of a build, which all stacks share. It keeps the legacy builder's cache
// from being pruned, while earlier images become dangling ones, as they do with `docker build --tag`.
func cacheTag(in *inputs, platform string) string {
	key := digest(in.context, in.dockerfile, in.spec.Target)
	return fmt.Sprintf("%s:%.12s-%s", repository, key, architecture(platform))
}

// expireTags removes the tags of builds that were last made before a time, except for one. Docker then removes the
// images that nothing else uses.
func (d docker) expireTags(ctx context.Context, except string, before time.Time) error {
	list, err := d.output(ctx, "image", "ls", "--format", "{{.Repository}}:{{.Tag}}", repository)
	if err != nil {
		return err
	}
	var tags []string
	for _, tag := range strings.Fields(list) {
		isBuildTag := strings.HasPrefix(tag, repository+":") && !strings.HasSuffix(tag, ":<none>")
		if isBuildTag && tag != except {
			tags = append(tags, tag)
		}
	}
	const tagsPerCall = 50 // this bounds the size of Docker's output
	for some := range slices.Chunk(tags, tagsPerCall) {
		images, err := d.inspect(ctx, some...)
		if err != nil {
			return err
		}
		if expired := expiredTags(some, images, before); len(expired) > 0 {
			_, _ = d.output(ctx, append([]string{"image", "rm"}, expired...)...) // it keeps images that are in use
		}
	}
	return nil
}

func expiredTags(tags []string, images []*localImage, before time.Time) (expired []string) {
	for _, tag := range tags {
		isFound, isRecent := false, false
		for _, image := range images {
			if !slices.Contains(image.RepoTags, tag) {
				continue
			}
			isFound = true
			if image.isTaggedAfter(tag, before) {
				isRecent = true
			}
		}
		if isFound && !isRecent {
			expired = append(expired, tag)
		}
	}
	return expired
}

// isTaggedAfter reports whether the image may have got a tag after a time.
func (l *localImage) isTaggedAfter(tag string, t time.Time) bool {
	if at := l.Metadata.LastTagTime; !at.IsZero() {
		return at.After(t)
	}
	// Podman doesn't record that. A running build may have got an old image from the cache, so its tag has to stay.
	return l.createdAt().After(t) || strings.HasPrefix(tag, temporaryTag)
}
