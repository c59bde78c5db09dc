package refresh

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/image/tags"
	"orch/engine/state"
)

// AddOutlooks adds to the standings of a stack's images which of them are refreshed automatically, and for those that
// are outdated, when that is expected or why it isn't.
func AddOutlooks(v state.View, stack string, standings []*api.ImageStanding, refused Refusals, now time.Time) {
	for _, u := range tags.Uses(v, stack) {
		i := slices.IndexFunc(standings, func(s *api.ImageStanding) bool {
			return s.Image == u.Tag && s.Digest == u.Digest
		})
		if i < 0 || !u.FollowsTag() {
			continue
		}
		standing := standings[i]
		standing.Automatic = isAutomaticUse(u)
		if standing.State != api.ImageOutdated {
			continue
		}
		at, whyNot := Outlook(v, u, now)
		if at.IsZero() {
			standing.Reason = whyNot
			continue
		}
		// The next attempt will probably be refused too, so it would be wrong to promise a time.
		if refusal := refused.Why(v, stack); refusal != "" {
			standing.Reason = refusal
			continue
		}
		standing.RefreshAt = timestamppb.New(at)
	}
}
