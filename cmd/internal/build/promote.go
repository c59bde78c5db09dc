package build

import (
	"context"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/internal/imagearchive"
)

// promote reuses images that other stacks have of the same source, as when production takes the image of staging. It
// adds them to found.Images, and returns references to the other stacks' rows. It only takes those that would have to
// be built. With --images-from, it also replaces the stack's own.
func (j *job) promote(ctx context.Context, found *api.FoundImages) (taken []*api.ImageRef, err error) {
	if j.Rebuild {
		return nil, nil
	}
	note := ""
	for _, platform := range found.Platforms {
		own := withPlatform(found.Images, platform)
		image := withPlatform(found.Offered, platform)
		keepsOwn := own != nil && (j.From == "" || own.Id == image.GetId())
		if keepsOwn {
			continue
		}
		switch {
		case image != nil:
			taken = append(taken, &api.ImageRef{Stack: image.Stack, Id: image.Id})
			if image, err = j.take(ctx, image); err != nil {
				return nil, err
			}
			found.Images = append(slices.DeleteFunc(found.Images, func(i *api.Image) bool { return i == own }), image)
		case j.From == "":
			note = found.Withheld
		case len(j.Spec.Command) > 0:
			note = fmt.Sprintf("%s isn't taken from stack %s, because orch doesn't know its source.", j.name, j.From)
		case found.Unrelated:
			note = fmt.Sprintf("%s isn't taken from stack %s, which runs no build with its arguments.", j.name, j.From)
		default:
			return nil, fmt.Errorf("stack %s has no image of this source for %s: check out what it runs, deploy this "+
				"source there first, or leave out --images-from", j.From, platform)
		}
	}
	if note != "" {
		fmt.Fprintln(j.Log, note)
	}
	return taken, nil
}

// take gives the stack its own row for another stack's image, so that it keeps the image when that stack is gone.
func (j *job) take(ctx context.Context, image *api.Image) (*api.Image, error) {
	if j.DryRun {
		return image, nil
	}
	fmt.Fprintf(j.Log, "Taking %s for %s from stack %s, which has image %s of the same source.\n",
		j.name, image.Platform, image.Stack, imagearchive.ShortID(image.Id))
	return j.store.Tag(ctx, image, image.Sources)
}
