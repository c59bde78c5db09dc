// Package keep decides which images the engines and the nodes keep. Its functions are pure.
//
// Engines keep the images that any kept release names, and recent pushes. Nodes can fetch an image again, so they only
// keep what a stack runs and what its next rollback needs.
package keep

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// pushedFor is how long an image is kept after its latest push, so that a release can follow.
const pushedFor = 24 * time.Hour

// Unused returns the stored images that nothing names and that weren't pushed recently. It also returns when the next
// one will join them if nothing changes, or the zero time.
func Unused(v state.View, now time.Time) (unused []*api.Image, next time.Time) {
	named := map[string]map[string]bool{}
	for _, image := range v.Images() {
		if named[image.Stack] == nil {
			named[image.Stack] = v.NamedImages(image.Stack)
		}
		switch due := image.PushedAt.AsTime().Add(pushedFor); {
		case named[image.Stack][image.Id]:
		case !due.After(now):
			unused = append(unused, image)
		case next.IsZero() || due.Before(next):
			next = due
		}
	}
	return unused, next
}

// Next is the leader's loop: it removes the rows of unused images. Each engine then deletes their layers.
func Next(v state.View, now time.Time) (commands []*api.Command, wake time.Time) {
	unused, wake := Unused(v, now)
	for _, image := range unused {
		commands = append(commands, Remove(image))
	}
	return commands, wake
}

// Remove returns the command that removes an image, unless it is named or was pushed again by then.
func Remove(image *api.Image) *api.Command {
	return &api.Command{Kind: &api.Command_RemoveImage{RemoveImage: &api.RemoveImage{
		Stack: image.Stack, Id: image.Id, PushedAt: image.PushedAt,
	}}}
}
