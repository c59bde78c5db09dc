package refresh

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/image/tags"
	"orch/engine/state"
)

// AddOutlooks adds to standings which images are refreshed automatically, and for those that are outdated, when that
// is expected or what is in the way.
func AddOutlooks(v state.View, standings []*api.ImageStanding, refused Refusals, now time.Time) {
	p := newPass(v, now)
	usesByStack := map[string][]tags.Use{}
	for _, standing := range standings {
		if usesByStack[standing.Stack] == nil {
			usesByStack[standing.Stack] = tags.Uses(v, standing.Stack)
		}
		uses := usesByStack[standing.Stack]
		i := slices.IndexFunc(uses, func(u tags.Use) bool {
			return u.Tag == standing.Image && u.Digest == standing.Digest && u.FollowsTag()
		})
		if i < 0 {
			continue
		}
		standing.Automatic = isAutomaticUse(uses[i])
		if standing.State == api.ImageOutdated {
			p.addOutlook(standing, uses[i], refused)
		}
	}
}

func (p *pass) addOutlook(standing *api.ImageStanding, u tags.Use, refused Refusals) {
	// A service keeps its old image while it waits for its turn in a release, as behind its database.
	if r := p.openRelease(u.Stack); r != nil && tags.Declares(r, u.Tag, standing.NewerDigest) {
		standing.Reason = fmt.Sprintf("release %d is already installing it; `orch status %s` shows how it is going",
			r.Number, u.Stack)
		return
	}
	at, whyNot := p.outlook(u)
	if at.IsZero() {
		standing.Reason = cmp.Or(whyNot, p.whyNotAdvised(u, standing.NewerDigest))
		return
	}
	// The next attempt will probably be refused too, so it would be wrong to promise a time.
	if refusal := refused.Why(p.v, u.Stack); refusal != "" {
		standing.Reason = refusal
		return
	}
	standing.RefreshAt = timestamppb.New(at)
}

// openRelease returns the newest release of a stack if it is under way, or nil.
func (p *pass) openRelease(stack string) *api.Release {
	r := p.v.Release(stack, p.v.Stack(stack).Release)
	if r.GetOutcome() != "" {
		return nil
	}
	return r
}

// whyNotAdvised returns what an operator has to know before they install the newer image of a use without a policy, or
// "" if they can simply do so.
func (p *pass) whyNotAdvised(u tags.Use, newerDigest string) string {
	if err := stackObstacle(p.v, p.v.Stack(u.Stack)); err != nil {
		return err.Error()
	}
	if row := p.v.Tag(tags.RowID(p.v, u)); row.GetFailure() != nil {
		return errorOfFailedCheck(row).Error()
	}
	if tags.HasHad(p.v, u.Stack, u.Tag, newerDigest) {
		return errorOfTriedImage(u).Error()
	}
	if r := p.harm.ReleaseOf(newerDigest); r != nil {
		return errorOfHarmfulImage(u, r).Error()
	}
	return ""
}
