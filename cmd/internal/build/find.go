package build

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"orch/engine/api"
)

// find returns what the store has for each job, by its key. A request names one source for each build, so it asks again
// for as long as a job has another one to try.
func find(ctx context.Context, store Store, jobs []*job) (map[string]*api.FoundImages, error) {
	all := map[string]*api.FoundImages{}
	for round := 0; len(jobs) > 0; round++ {
		sources := map[string]string{}
		for _, j := range jobs {
			if len(j.sources) > 0 {
				sources[j.Key] = j.sources[round]
			}
		}
		found, err := store.Find(ctx, sources)
		if err != nil {
			return nil, err
		}
		var open []*job
		for _, j := range jobs {
			f, earlier := cmp.Or(found[j.Key], &api.FoundImages{}), all[j.Key]
			count := len(f.Images)
			f.Images = j.merge(earlier.GetImages(), f.Images)
			f.Offered = j.merge(earlier.GetOffered(), f.Offered)
			f.Withheld, all[j.Key] = cmp.Or(f.Withheld, earlier.GetWithheld()), f
			// With one view, all of its images have the former source too, so the store has chosen among them.
			_, missing := decide(j.Spec, f, false)
			isSettled := len(j.stamp.sources()) == 1 && len(missing) == 0 && len(f.Images) == count && j.From == ""
			if round+1 < len(j.sources) && !isSettled {
				open = append(open, j)
			}
		}
		jobs = open
	}
	return all, nil
}

// merge adds the found images that the job's files would give. For each platform, the latest push wins, unless the
// store has chosen between the two: it knows which one runs, and which one was tested.
func (j *job) merge(images, found []*api.Image) []*api.Image {
	isOfFirstRound := func(image *api.Image) bool { return slices.Contains(image.Sources, j.stamp.former) }
	for _, image := range found {
		switch other := withPlatform(images, image.Platform); {
		case j.inputs != nil && !j.hasSourceOf(image):
		case other == nil:
			images = append(images, image)
		case isOfFirstRound(image) && isOfFirstRound(other):
		case image.PushedAt.AsTime().After(other.PushedAt.AsTime()):
			images[slices.Index(images, other)] = image
		}
	}
	return images
}

// hasSourceOf checks an image that may only have been found by its former source.
func (j *job) hasSourceOf(image *api.Image) bool {
	has := func(source string) bool { return slices.Contains(image.Sources, source) }
	return isFormer(image) || slices.ContainsFunc(append(j.stamp.sources(), j.stamp.ofAnyTool()), has)
}

// sourcesWith returns the sources of an image that have a prefix.
func sourcesWith(prefix string, image *api.Image) []string {
	return slices.DeleteFunc(slices.Clone(image.Sources), func(s string) bool { return !strings.HasPrefix(s, prefix) })
}
