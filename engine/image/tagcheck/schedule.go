// Package tagcheck decides when the leader checks whether a tag has moved, which queries that takes, and what the
// results mean for each stack. It has no clock and no nodes of its own: package tagloop supplies the real ones, and a
// simulation calls Schedule.RunDue.
package tagcheck

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/image/tags"
	"orch/engine/state"
	"orch/internal/span"
)

const (
	// soon is how long a check waits if something is new, or no node could be asked. Nodes have then connected to a new
	// leader, and usually have pulled the images of a new stack.
	soon = time.Minute
	// maxChecks is the number of checks at once. Each registry gets only one, so that no request follows its 429.
	maxChecks = 4
)

// Schedule is what one leader remembers about its checks. The zero value has checked nothing. It isn't safe for
// concurrent use.
type Schedule struct {
	interval time.Duration
	tracks   map[string]*track    // by the id of the tag's row
	busy     map[string]bool      // the registries with a check in progress
	retryAt  map[string]time.Time // until when registries want no requests
}

// track is the memory of one tag.
type track struct {
	target
	newsAt    time.Time // when something turned up that the last check hasn't covered; zero: nothing has
	triedAt   time.Time // when the last check ended, whatever its result
	checkedAt time.Time // when the last one succeeded
	current   string    // the digest that it found
	problem   string    // why the last check has failed, or why no node could be asked
	isUnasked bool      // no node could be asked
	known     knowledge
	isGone    map[string]bool // by digest: the registry's last word on a running image is that it doesn't have it
}

// whyOff returns why a cluster checks no tags, or "" if it does.
func whyOff(v state.View) string {
	switch {
	case v.Cluster().GetVersion() < state.KeepsTags:
		return "some engines are too old to check tags; run `orch upgrade`"
	case v.IsRehearsal():
		return "this cluster is a rehearsal, which checks no tags"
	case v.Cluster().TagChecksEvery() <= 0:
		return "the checks of tags are off; an admin can turn them on with `orch image checks 6h`"
	}
	return ""
}

// Observe reads which tags the stacks follow. It returns the command that removes from the rows what nothing needs any
// more, or nil. Call it before the other methods, and after changes of stacks, logins, grants or the setting.
func (s *Schedule) Observe(v state.View, now time.Time) *api.Command {
	if s.tracks == nil {
		s.busy = map[string]bool{}
		s.retryAt = map[string]time.Time{}
	}
	s.interval = v.Cluster().TagChecksEvery()
	tracks := map[string]*track{}
	for id, next := range targets(v) {
		t := s.tracks[id]
		if t == nil {
			t = &track{newsAt: now, isGone: map[string]bool{}}
		} else if t.newsAt.IsZero() && t.isNews(v.Tag(id), next) {
			t.newsAt = now
		}
		t.target = *next
		tracks[id] = t
	}
	s.tracks = tracks

	change := &api.ChangeTags{}
	for _, row := range v.Tags() {
		t := s.tracks[row.Id]
		if t == nil {
			change.Delete = append(change.Delete, row.Id)
			continue
		}
		if retryAt := row.Failure.GetRetryAt(); retryAt != nil { // an earlier leader may have had the 429
			s.retryAt[t.host] = span.Later(s.retryAt[t.host], retryAt.AsTime())
		}
		addChange(change, row, t.trim(row))
	}
	maps.DeleteFunc(s.retryAt, func(_ string, at time.Time) bool { return !at.After(now) })
	return commandOf(change)
}

// isNews reports whether a tag needs a check before its interval is over: because a stack has begun to run an image
// that can't be placed, or because a new login may end a failure.
func (t *track) isNews(row *api.Tag, next *target) bool {
	if t.problem != "" && !proto.Equal(t.login, next.login) {
		return true
	}
	return slices.ContainsFunc(next.running, func(r tags.Running) bool {
		return !t.runs(r.Digest) && !t.canPlace(row, r.Digest)
	})
}

// canPlace reports whether it is known where an image stands among those of the tag.
func (t *track) canPlace(row *api.Tag, digest string) bool {
	return digest == t.current || tags.Knows(row, digest)
}

// dueAt returns when a tag's next check is due, if its registry allows it.
func (s *Schedule) dueAt(t *track) time.Time {
	delay := min(soon, s.interval)
	if t.triedAt.IsZero() {
		return t.newsAt.Add(delay)
	}
	if t.isUnasked {
		return t.triedAt.Add(delay)
	}
	due := t.triedAt.Add(s.interval)
	if !t.newsAt.IsZero() {
		return span.Earlier(due, t.newsAt.Add(delay))
	}
	return due
}

// Start returns the checks that begin now, and when to call it again; zero means after the next Observe or Finish.
// The result of each check must be given to Finish.
func (s *Schedule) Start(v state.View, now time.Time) (checks []Check, wake time.Time) {
	var due []*track
	for _, t := range s.tracks {
		at := span.Later(s.dueAt(t), s.retryAt[t.host])
		if at.After(now) {
			wake = span.Earlier(wake, at)
		} else {
			due = append(due, t)
		}
	}
	// The longest wait comes first, so that all tags get their turn at a registry that often refuses.
	slices.SortFunc(due, func(a, b *track) int {
		return cmp.Or(s.dueAt(a).Compare(s.dueAt(b)), cmp.Compare(a.id, b.id))
	})
	for _, t := range due {
		if s.busy[t.host] || len(s.busy) == maxChecks {
			continue
		}
		s.busy[t.host] = true
		t.newsAt = time.Time{}
		checks = append(checks, Check{target: t.target, row: v.Tag(t.id), known: t.known, track: t})
	}
	return checks, wake
}

// Finish remembers the result of a check. It returns the command that records it, or nil if the row stays as it is.
func (s *Schedule) Finish(v state.View, r Result, now time.Time) *api.Command {
	delete(s.busy, r.check.host)
	var retryAt time.Time
	if r.retryAfter > 0 {
		retryAt = now.Add(r.retryAfter)
		s.retryAt[r.check.host] = retryAt
	}
	t := s.tracks[r.check.id]
	if t != r.check.track || whyOff(v) != "" {
		return nil // meanwhile, the last stack has left the tag or the checks were turned off
	}
	t.triedAt = now
	t.problem = r.problem
	t.isUnasked = r.isUnasked
	t.known = r.known
	maps.Copy(t.isGone, r.isGone)
	maps.DeleteFunc(t.isGone, func(digest string, _ bool) bool { return !t.runs(digest) })
	if r.isUnasked {
		return nil // that says nothing about the registry, and nodes that are down have findings of their own
	}

	old := v.Tag(t.id)
	var next *api.Tag
	if r.problem != "" {
		next = tags.RecordFailure(t.id, old, r.problem, retryAt, now)
	} else {
		t.checkedAt = now
		t.current = r.current
		// The row from the check's start still has the images whose platforms it hasn't asked for.
		sighting := tags.Sighting{At: now, Digest: r.current, Platforms: r.known.platforms}
		next = tags.Record(t.id, r.check.row, r.check.running, sighting)
	}
	change := &api.ChangeTags{}
	addChange(change, old, t.trim(next))
	return commandOf(change)
}

// RunDue carries out all checks that are due, one after the other and in no time, as a simulation needs it. It commits
// their commands with propose, and returns when the next check is due, or zero.
func (s *Schedule) RunDue(
	view func() state.View, propose func(*api.Command) error, ask Ask, now time.Time,
) (wake time.Time, err error) {
	if command := s.Observe(view(), now); command != nil {
		err = propose(command)
	}
	for err == nil {
		var checks []Check
		checks, wake = s.Start(view(), now)
		if len(checks) == 0 {
			break
		}
		for _, c := range checks {
			if command := s.Finish(view(), c.Run(ask), now); command != nil {
				err = cmp.Or(err, propose(command))
			}
		}
	}
	return wake, err
}

// addChange adds to a command what turns one row into another. Either may be nil.
func addChange(change *api.ChangeTags, old, next *api.Tag) {
	if next == nil && old != nil {
		change.Delete = append(change.Delete, old.Id)
	}
	if next != nil && !proto.Equal(old, next) {
		change.Put = append(change.Put, next)
	}
}

func commandOf(change *api.ChangeTags) *api.Command {
	if len(change.Put) == 0 && len(change.Delete) == 0 {
		return nil
	}
	return &api.Command{Kind: &api.Command_ChangeTags{ChangeTags: change}}
}
