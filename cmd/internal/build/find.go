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
//
// A build with a context first tries its former source, the hash that 0.1.0 computes. Newer images have it too,
// whichever tool has built them, so the store can choose among all candidates at once. But that hash covers less, so
// merge may reject the choice. The later rounds try the exact source of each tool's view of the context.
func find(ctx context.Context, store Store, jobs []*job) (map[string]*api.FoundImages, error) {
	all := map[string]*api.FoundImages{}
	for round := 0; len(jobs) > 0; round++ {
		sources := map[string]string{}
		for _, j := range jobs {
			if len(j.sources) > 0 { // a build by a command has none
				sources[j.Key] = j.sources[round]
			}
		}
		found, err := store.Find(ctx, sources)
		if err != nil {
			return nil, err
		}
		var unsettled []*job
		for _, j := range jobs {
			earlier := all[j.Key]
			f := cmp.Or(found[j.Key], &api.FoundImages{})
			returned := len(f.Images)
			f.Images = j.merge(earlier.GetImages(), f.Images)
			f.Offered = j.merge(earlier.GetOffered(), f.Offered)
			f.Withheld = cmp.Or(f.Withheld, earlier.GetWithheld())
			all[j.Key] = f
			hasMoreSources := round+1 < len(j.sources)
			if hasMoreSources && !j.isSettled(f, returned) {
				unsettled = append(unsettled, j)
			}
		}
		jobs = unsettled
	}
	return all, nil
}

// isSettled reports whether a search for the job's remaining sources is needless. returned is how many images the store
// has returned in this round, before merge has checked them.
func (j *job) isSettled(found *api.FoundImages, returned int) bool {
	if j.From != "" {
		return false // a promotion needs the other stack's images, in found.Offered, whatever this stack has
	}
	if len(j.stamp.sources()) != 1 {
		return false // another tool's view may have a later image
	}
	// The first round searches for the former source. With one view, all of its images have that source too, so the
	// store has chosen among them. Its choice stands if it covers all platforms, and merge has rejected none of it.
	_, missing := decide(j.Spec, found, false)
	hasRejectedAny := len(found.Images) != returned
	return len(missing) == 0 && !hasRejectedAny
}

// merge adds the found images that the job's files would give. For each platform, the latest push wins, unless the
// store has chosen between the two: it knows which one runs, and which one was tested.
func (j *job) merge(images, found []*api.Image) []*api.Image {
	isOfFirstRound := func(image *api.Image) bool { return slices.Contains(image.Sources, j.stamp.former) }
	for _, image := range found {
		if j.inputs != nil && !j.hasSourceOf(image) {
			continue // it differs in something that the former source doesn't cover, such as permissions
		}
		other := withPlatform(images, image.Platform)
		if other == nil {
			images = append(images, image)
			continue
		}
		hasStoreChosen := isOfFirstRound(image) && isOfFirstRound(other)
		if !hasStoreChosen && image.PushedAt.AsTime().After(other.PushedAt.AsTime()) {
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
	var sources []string
	for _, source := range image.Sources {
		if strings.HasPrefix(source, prefix) {
			sources = append(sources, source)
		}
	}
	return sources
}
