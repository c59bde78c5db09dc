package refresh

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/image/tags"
	"orch/engine/state"
	"orch/internal/prose"
	"orch/internal/span"
)

// candidates are the newer images that a stack may get once they are old enough, oldest first.
type candidates []*api.TagImage

// findCandidates returns at least one candidate among the newer images of a use, or why there is none.
func (p *pass) findCandidates(
	u tags.Use, row *api.Tag, newer []*api.TagImage, platforms []string,
) (candidates, error) {
	if row.Failure != nil {
		return nil, errorOfFailedCheck(row)
	}
	untried := afterLastTried(p.v, u, row, newer, platforms)
	if len(untried) == 0 {
		return nil, errorOfTriedImage(u)
	}
	var harmless []*api.TagImage
	var harmful *api.Release
	for _, image := range untried {
		if r := p.harmOf(row, image, platforms); r != nil {
			harmful = r
		} else {
			harmless = append(harmless, image)
		}
	}
	if len(harmless) == 0 {
		return nil, errorOfHarmfulImage(u, harmful)
	}
	// There are newer images, so the row has the running one.
	running := row.Images[slices.IndexFunc(row.Images, func(i *api.TagImage) bool { return i.Digest == u.Digest })]
	var all candidates
	for _, image := range harmless {
		if len(tags.Lacking(image, running, platforms)) == 0 {
			all = append(all, image)
		}
	}
	if len(all) == 0 {
		lacking := tags.Lacking(harmless[len(harmless)-1], running, platforms)
		return nil, fmt.Errorf("the newest image isn't available for %s; the refresh waits until it is",
			prose.List(lacking))
	}
	return all, nil
}

func errorOfFailedCheck(row *api.Tag) error {
	return fmt.Errorf("the newer image may have been withdrawn, because the tag can't be checked: %s",
		row.Failure.Problem)
}

func errorOfTriedImage(u tags.Use) error {
	return fmt.Errorf("the stack has tried the newer image, and it failed, was rolled back or was replaced; wait "+
		"for the next one, or if the image wasn't at fault, try it again with `orch stack refresh %s %s`",
		u.Stack, mainService(u))
}

func errorOfHarmfulImage(u tags.Use, r *api.Release) error {
	return fmt.Errorf("the newer image has left stack %s in need of an operator, in its release %d; wait for the next "+
		"one, or if the image wasn't at fault, install it with `orch stack refresh %s %s`",
		r.Stack, r.Number, u.Stack, mainService(u))
}

// mainService returns the name of a service that runs a use's image, or of a job if no service does.
func mainService(u tags.Use) string {
	i := slices.IndexFunc(u.Programs, func(program *api.ServiceSpec) bool { return !isJob(program) })
	return serviceOf(u.Programs[max(i, 0)])
}

// harmOf returns the refresh in which an image, or one that is the same for the platforms, has left a stack broken.
// It returns nil if there is none.
func (p *pass) harmOf(row *api.Tag, image *api.TagImage, platforms []string) *api.Release {
	for _, other := range row.Images {
		if r := p.harm.ReleaseOf(other.Digest); r != nil && tags.IsSame(other, image, platforms) {
			return r
		}
	}
	return nil
}

// afterLastTried returns the newer images that came after all that the stack has had. An index that only
// differs on other platforms is the same image, and would fail in the same way.
func afterLastTried(v state.View, u tags.Use, row *api.Tag, newer []*api.TagImage, platforms []string) []*api.TagImage {
	var tried []*api.TagImage
	for _, image := range row.Images {
		if tags.HasHad(v, u.Stack, u.Tag, image.Digest) {
			tried = append(tried, image)
		}
	}
	var untried []*api.TagImage
	for _, image := range row.Images {
		if slices.ContainsFunc(tried, func(t *api.TagImage) bool { return tags.IsSame(t, image, platforms) }) {
			untried = nil
		} else if slices.Contains(newer, image) {
			untried = append(untried, image)
		}
	}
	return untried
}

// firstOldEnoughAt returns when the first of the candidates reaches an age.
func (all candidates) firstOldEnoughAt(minAge time.Duration) (at time.Time) {
	for _, image := range all {
		at = span.Earlier(at, image.SeenAt.AsTime().Add(minAge))
	}
	return at
}

// newestOldEnough returns the newest candidate that has reached an age, or nil. The age counts from the first sight,
// because an image's own date can lie.
func (all candidates) newestOldEnough(minAge time.Duration, now time.Time) *api.TagImage {
	for _, image := range slices.Backward(all) {
		if now.Sub(image.SeenAt.AsTime()) >= minAge {
			return image
		}
	}
	return nil
}
