package refresh

import (
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/image/tags"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/span"
)

// update is the move of one outdated tag of a stack to a newer image.
type update struct {
	use           tags.Use
	policy        policy
	candidates    candidates
	outdatedSince time.Time
	volumes       []string // declared names of those that need a backup first
}

// planUpdate returns the update of a use, or why it gets none. Both are nil if the use is up to date, or if none of its
// services has a policy. all are the uses of its stack.
func (p *pass) planUpdate(u tags.Use, all []tags.Use) (*update, error) {
	v := p.v
	programs := programsOfTag(u, all)
	if with, _ := servicesByPolicy(programs); len(with) == 0 || !u.FollowsTag() {
		return nil, nil
	}
	row := v.Tag(tags.RowID(v, u))
	if row == nil {
		return nil, nil // this spares an idle cluster the look at all nodes
	}
	platforms := tags.Platforms(v, tags.Use{Programs: programs})
	newer := tags.Newer(row, u.Digest, platforms)
	if len(newer) == 0 {
		return nil, nil
	}

	up := &update{use: u, outdatedSince: newer[0].SeenAt.AsTime()}
	var err error
	if up.policy, err = commonPolicy(programs, p.now); err != nil {
		return nil, err
	}
	if err := clusterObstacle(v); err != nil {
		return nil, err
	}
	// This comes before the images, because the stack has also "had" those that its open release is about to install.
	if err := stackObstacle(v, v.Stack(u.Stack)); err != nil {
		return nil, err
	}
	if up.candidates, err = p.findCandidates(u, row, newer, platforms); err != nil {
		return nil, err
	}
	if up.volumes, err = writtenVolumes(v, u.Stack, programs); err != nil {
		return nil, err
	}
	return up, nil
}

// programsOfTag returns all programs that follow a use's tag. They may run different images of it, as after the
// rollback of one service.
func programsOfTag(u tags.Use, all []tags.Use) (programs []*api.ServiceSpec) {
	for _, other := range all {
		if other.Tag == u.Tag && other.FollowsTag() {
			programs = append(programs, other.Programs...)
		}
	}
	return programs
}

// dueAt returns the first time from now on at which an image is old enough and the windows are open. It is zero if
// the windows don't overlap by then.
func (up *update) dueAt(now time.Time) time.Time {
	return up.policy.nextOpen(span.Later(now, up.candidates.firstOldEnoughAt(up.policy.minAge)))
}

// image returns the name of the image to install. The update must be due.
func (up *update) image(now time.Time) string {
	return up.use.Tag + "@" + up.candidates.newestOldEnough(up.policy.minAge, now).Digest
}

// isOfSameTag reports whether the name of an image has the update's tag.
func (up *update) isOfSameTag(image string) bool { return spec.WithoutDigest(image) == up.use.Tag }

// checkBackups returns how far the backups of some volumes of a stack are.
func checkBackups(v state.View, stack string, volumes []string, now time.Time) backup.Freshness {
	return backup.Need{Stack: stack, Volumes: volumes, By: By}.Check(v, now)
}

// Outlook returns when an automatic refresh of an outdated use is expected to begin, or else a sentence that says why
// none comes and what to do. Both are zero if its services have no policy. The time is now if it only waits for its
// backups or for other stacks.
func Outlook(v state.View, u tags.Use, now time.Time) (at time.Time, whyNot string) {
	return newPass(v, now).outlook(u)
}

func (p *pass) outlook(u tags.Use) (at time.Time, whyNot string) {
	v, now := p.v, p.now
	up, err := p.planUpdate(u, tags.Uses(v, u.Stack))
	if err != nil {
		return time.Time{}, err.Error()
	}
	if up == nil {
		return time.Time{}, ""
	}
	backups := checkBackups(v, u.Stack, up.volumes, now)
	// The refresh's own backup may stop tasks, which doesn't make the stack unhealthy.
	if !isBackingUp(v, u.Stack) {
		if err := stackProblem(v, v.Stack(u.Stack), now); err != nil {
			return time.Time{}, err.Error()
		}
	}
	if backups.Obstacle != nil {
		return time.Time{}, "a refresh needs a fresh backup first, but " + backups.Obstacle.Error()
	}
	at = up.dueAt(now)
	if at.IsZero() {
		return at, "the hours for refreshes of its services don't overlap once the image is old enough; give them " +
			"the same hours"
	}
	if backups.Request != nil && !up.policy.hasRoomFor(backups.Took, at) {
		return time.Time{}, fmt.Sprintf("the backups for its last refresh took %s, so the window closes before they "+
			"end; give it longer hours, or run `orch stack refresh %s`", span.Format(backups.Took.Round(time.Minute)),
			u.Stack)
	}
	return at, ""
}
