// Package keep decides which images the engines and the nodes keep. Its functions are pure.
//
// Engines keep the images that any kept release names, and recent pushes. Nodes can fetch an image again, so they only
// keep what a stack runs and what its next rollback needs.
package keep

import (
	"time"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/state"
	"orch/internal/span"
)

// pushedFor is how long an image is kept after its latest push, so that a release can follow.
const pushedFor = 24 * time.Hour

// Unused returns the stored images that nothing names and that weren't pushed recently. It also returns when the next
// one will join them if nothing changes, or the zero time.
func Unused(v state.View, now time.Time) (unused []*api.Image, next time.Time) {
	named := map[string]map[string]bool{} // by stack, the ids of the images in its kept releases and versions
	for _, image := range v.Images() {
		if named[image.Stack] == nil {
			named[image.Stack] = v.NamedImages(image.Stack)
		}
		if named[image.Stack][image.Id] {
			continue
		}
		if keptUntil := image.PushedAt.AsTime().Add(pushedFor); keptUntil.After(now) {
			next = span.Earlier(next, keptUntil)
		} else {
			unused = append(unused, image)
		}
	}
	return unused, next
}

// Reasons returns why the engines keep each of the images, as in ListedImage.KeptFor. It is "" for an unused image.
func Reasons(v state.View, now time.Time, images ...*api.Image) (reasons []string) {
	byStack := map[string]map[string]string{}
	for _, image := range images {
		if byStack[image.Stack] == nil {
			byStack[image.Stack] = namedFor(v, image.Stack)
		}
		reason := byStack[image.Stack][image.Id]
		if reason == "" && image.PushedAt.AsTime().Add(pushedFor).After(now) {
			reason = api.KeptForPush
		}
		reasons = append(reasons, reason)
	}
	return reasons
}

// namedFor returns the strongest reason for each image that a stack names, by id.
func namedFor(v state.View, stack string) map[string]string {
	reasons := map[string]string{}
	used := v.UsedImages(stack) // what it runs, or may start without a new release
	previous := state.ImageSet{}
	if st := v.Stack(stack); st != nil && !st.Removed {
		used.Add(draft.Effective(v, st).GetServices()...) // what scaling and restarts deploy
		previous.Add(draft.RollbackTargets(v, stack)...)
	}
	for id := range v.NamedImages(stack) {
		switch {
		case used[id]:
			reasons[id] = api.KeptForUse
		case previous[id]:
			reasons[id] = api.KeptForRollback
		default:
			reasons[id] = api.KeptForHistory
		}
	}
	return reasons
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
