package build

import (
	"slices"
	"strings"

	"orch/engine/api"
)

// decide returns the images of the cluster that a build keeps, and the platforms that it has to be built for, both
// sorted by platform.
//
// Unless the build declares its platforms, it also keeps images for those that no node needs at the moment. Otherwise,
// a node that leaves would change the release, and replace the tasks on all others.
func decide(b *api.BuildSpec, found *api.FoundImages, rebuild bool) (kept []*api.Image, missing []string) {
	wanted := found.GetPlatforms()
	isDeclared := len(b.Platforms) > 0
	if isDeclared {
		wanted = b.Platforms
	}
	for _, image := range found.GetImages() {
		isWanted := slices.Contains(wanted, image.Platform)
		isReused := isWanted && !rebuild
		isSpare := !isWanted && !isDeclared
		if isReused || isSpare {
			kept = append(kept, image)
		}
	}
	for _, platform := range wanted {
		if withPlatform(kept, platform) == nil {
			missing = append(missing, platform)
		}
	}
	slices.SortFunc(kept, byPlatform)
	slices.Sort(missing)
	return kept, missing
}

// withPlatform returns the first image for a platform, or nil.
func withPlatform(images []*api.Image, platform string) *api.Image {
	for _, image := range images {
		if image.Platform == platform {
			return image
		}
	}
	return nil
}

func byPlatform(a, b *api.Image) int { return strings.Compare(a.Platform, b.Platform) }
