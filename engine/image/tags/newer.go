package tags

import (
	"maps"
	"slices"

	"orch/engine/api"
)

// Newer returns the images that a tag has had since the one with a digest, and that differ from that on one of the
// platforms, oldest first. row may be nil. The result is empty if the row doesn't know the digest, as the stack has
// then resolved the tag after the last check.
func Newer(row *api.Tag, digest string, platforms []string) (all []*api.TagImage) {
	images := row.GetImages()
	i := slices.IndexFunc(images, func(image *api.TagImage) bool { return image.Digest == digest })
	if i < 0 {
		return nil
	}
	for _, later := range images[i+1:] {
		if IsSame(images[i], later, platforms) {
			all = nil // the tag has returned to this image, so those in between were withdrawn
		} else if later.SeenAt != nil { // otherwise another stack runs it, but it may be older or withdrawn
			all = append(all, later)
		}
	}
	return all
}

// IsSame reports whether two images have the same manifests for all platforms. An index also changes when an image
// for any other platform does.
func IsSame(a, b *api.TagImage, platforms []string) bool {
	if a.Digest == b.Digest {
		return true
	}
	if len(a.Platforms) == 0 || len(b.Platforms) == 0 {
		return false // the registry has deleted one of them
	}
	if !slices.ContainsFunc(platforms, func(p string) bool { return a.Platforms[p] != "" }) {
		return maps.Equal(a.Platforms, b.Platforms) // the nodes emulate another platform, and it is unknown which
	}
	return !slices.ContainsFunc(platforms, func(p string) bool { return a.Platforms[p] != b.Platforms[p] })
}

// Lacking returns those of the platforms that an image has no manifest for, although the running one has. Publishers
// often push the platforms of a new version one after the other. A platform that the running image lacks as well is no
// reason to wait, unless the registry no longer says what that image has.
func Lacking(image, running *api.TagImage, platforms []string) (all []string) {
	for _, p := range platforms {
		isNeeded := running.Platforms[p] != "" || len(running.Platforms) == 0
		if isNeeded && image.Platforms[p] == "" {
			all = append(all, p)
		}
	}
	return all
}
