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
	tags := slices.DeleteFunc(strings.Fields(list), func(tag string) bool {
		return tag == except || !strings.HasPrefix(tag, repository+":") || strings.HasSuffix(tag, ":<none>")
	})
	if err != nil {
		return err
	}
	for some := range slices.Chunk(tags, 50) {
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
			if at := image.Metadata.LastTagTime; !at.IsZero() {
				isRecent = isRecent || at.After(before)
			} else { // Podman, where a running build may have got an old image from the cache
				isRecent = isRecent || image.createdAt().After(before) || strings.HasPrefix(tag, temporaryTag)
			}
		}
		if isFound && !isRecent {
			expired = append(expired, tag)
		}
	}
	return expired
}
