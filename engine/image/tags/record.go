package tags

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// maxImages is the number of images in a row beyond which some that no stack runs are dropped.
const maxImages = 64

// Running is an image of a tag that stacks run.
type Running struct {
	Digest string
	Since  time.Time // the oldest known time at which one of them had it
}

// Sighting is the result of a check that has succeeded.
type Sighting struct {
	At     time.Time
	Digest string // where the tag points
	// Platforms has the manifests of the images that Unknown has named, by their digests. A deleted image has none.
	Platforms map[string]map[string]string
}

// Unknown returns the digests whose platforms Record needs if the tag points to current, which then comes first. Each
// costs a pull, so there are none until something has changed. row may be nil.
func Unknown(row *api.Tag, running []Running, current string) (digests []string) {
	if !hasMoved(row, running, current) {
		return nil
	}
	if indexOf(row.GetImages(), current) < 0 {
		digests = append(digests, current)
	}
	for _, r := range running {
		if indexOf(row.GetImages(), r.Digest) < 0 && !slices.Contains(digests, r.Digest) {
			digests = append(digests, r.Digest)
		}
	}
	return digests
}

// hasMoved reports whether there is more to know about a tag than that all stacks run its current image.
func hasMoved(row *api.Tag, running []Running, current string) bool {
	return len(row.GetImages()) > 0 || slices.ContainsFunc(running, func(r Running) bool { return r.Digest != current })
}

// Knows reports whether a row, which may be nil, has the image with a digest.
func Knows(row *api.Tag, digest string) bool { return indexOf(row.GetImages(), digest) >= 0 }

func indexOf(images []*api.TagImage, digest string) int {
	return slices.IndexFunc(images, func(image *api.TagImage) bool { return image.Digest == digest })
}

func isRunning(running []Running, image *api.TagImage) bool {
	return slices.ContainsFunc(running, func(r Running) bool { return r.Digest == image.Digest })
}

// Record returns the row of a tag after a check that has succeeded, or nil if it needs none. old may be nil. running is
// what ran before the check began, oldest first: an image that was resolved later may be newer than the sighting.
func Record(id string, old *api.Tag, running []Running, s Sighting) *api.Tag {
	if !hasMoved(old, running, s.Digest) {
		return nil
	}
	images := withCurrent(proto.CloneOf(old).GetImages(), running, s)
	for _, r := range running {
		if indexOf(images, r.Digest) < 0 {
			unseen := &api.TagImage{Digest: r.Digest, Platforms: s.Platforms[r.Digest]}
			images = slices.Insert(images, placeOfUnseen(images, r.Since), unseen)
		}
	}
	for len(images) > maxImages {
		i := mostDispensable(images, running)
		if i < 0 {
			break // stacks run nearly all of them
		}
		images = slices.Delete(images, i, i+1)
	}
	return &api.Tag{Id: id, Images: images}
}

// withCurrent returns images with the one that the tag points to at their end.
func withCurrent(images []*api.TagImage, running []Running, s Sighting) []*api.TagImage {
	i := indexOf(images, s.Digest)
	if i < 0 {
		seen := &api.TagImage{Digest: s.Digest, Platforms: s.Platforms[s.Digest], SeenAt: timestamppb.New(s.At)}
		return append(images, seen)
	}
	current := images[i]
	if current.SeenAt == nil {
		current.SeenAt = timestamppb.New(s.At)
	}
	// If there are later images, the tag has returned and they were withdrawn. One that a stack runs has to stay, so
	// that the stack is told. It no longer counts as seen, so that no other stack is offered it.
	kept := slices.Clone(images[:i])
	for _, withdrawn := range images[i+1:] {
		if isRunning(running, withdrawn) {
			withdrawn.SeenAt = nil
			kept = append(kept, withdrawn)
		}
	}
	return append(kept, current)
}

// placeOfUnseen returns the index for an image that a stack has had since some time, but that no check has seen. The
// stack may have resolved the tag between two checks, so the images that were seen before that time are older: to offer
// them would be a downgrade. The current image always stays last.
func placeOfUnseen(images []*api.TagImage, since time.Time) int {
	last := len(images) - 1
	for i, image := range images[:last] {
		if image.SeenAt != nil && image.SeenAt.AsTime().After(since) {
			return i
		}
	}
	return last
}

// mostDispensable returns the index of the image whose loss leaves the shortest gap between two sightings, or -1. That
// thins a row evenly, so that a busy tag always has images that are old enough. Judged by its own time as the current
// image alone, each newcomer would lose against the survivors.
//
// It spares the running images, the newest, and the first that was seen after each running one, which says since when
// that is outdated.
func mostDispensable(images []*api.TagImage, running []Running) int {
	chosen := -1
	var shortest time.Duration
	for i := 1; i < len(images)-1; i++ {
		before, after := images[i-1], images[i+1]
		if isRunning(running, images[i]) || isRunning(running, before) {
			continue
		}
		if after.SeenAt == nil {
			after = images[len(images)-1] // it is unknown when the tag moved on, so assume the latest time
		}
		gap := after.SeenAt.AsTime().Sub(before.SeenAt.AsTime())
		if chosen < 0 || gap < shortest {
			chosen = i
			shortest = gap
		}
	}
	return chosen
}

// RecordFailure returns the row of a tag after a check that has failed. old may be nil, and retryAt zero. A failure
// keeps its first problem, so that one whose text varies isn't written again and again.
func RecordFailure(id string, old *api.Tag, problem string, retryAt, now time.Time) *api.Tag {
	failure := proto.CloneOf(old.GetFailure())
	if failure == nil {
		failure = &api.TagFailure{Problem: problem, BeganAt: timestamppb.New(now)}
	}
	if !retryAt.IsZero() {
		failure.RetryAt = timestamppb.New(retryAt)
	}
	return &api.Tag{Id: id, Images: old.GetImages(), Failure: failure}
}

// Trim returns a row without the images that are older than all running ones, or nil if nothing needs it. A row stays
// while the tag has another index than a stack, even with the same manifests, or each check would cost pulls.
func Trim(row *api.Tag, running []Running) *api.Tag {
	if row == nil || len(running) == 0 {
		return nil
	}
	for _, r := range running {
		if len(row.Images) > 0 && !Knows(row, r.Digest) {
			return row // it may be older than all, which only the next check can tell
		}
	}
	var images []*api.TagImage
	oldest := slices.IndexFunc(row.Images, func(image *api.TagImage) bool { return isRunning(running, image) })
	if oldest >= 0 && oldest < len(row.Images)-1 {
		images = row.Images[oldest:]
	}
	if len(images) == 0 && row.Failure == nil {
		return nil
	}
	return &api.Tag{Id: row.Id, Images: images, Failure: row.Failure}
}
