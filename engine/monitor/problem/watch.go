package problem

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

const (
	// Notice is how long a problem has to last, in one piece or several, to become an event. It is also how long it has
	// to be gone to end.
	Notice = time.Minute
	// PlannedNotice replaces it for a problem that is planned or transient.
	PlannedNotice = 15 * time.Minute
	// companyNotice replaces it for a problem that can be told in one message with another.
	companyNotice = 15 * time.Second
	// maxGap is how long a problem may be gone before the time that it has lasted counts from 0 again.
	maxGap = 2 * time.Minute
	// maxCalm is how long a problem that has come back before has to be gone at most.
	maxCalm = 10 * time.Minute
	// maxChanges is how many problems are raised or ended at a time.
	maxChanges = 1000
)

// Watch decides from one examination after another which problems become events, and which have ended. The stored rows
// say what has been told, so a new leader only starts the times anew. The zero value is ready.
type Watch struct {
	at   time.Time // of the last examination
	seen map[string]*sighting
}

// sighting is a problem as far as this Watch has seen it.
type sighting struct {
	Finding
	isCaused    bool          // a problem of a node explains it
	isTold      bool          // it has had a row
	first, last time.Time     // when it was seen
	news        time.Duration // how long it has been worse than what its row says
	calm        time.Duration // how long it has to be gone to end
}

// outages are the codes of what is all one problem for the clients of a service, however it shows at the moment.
var outages = append([]Code{
	CodeServiceUnready, CodeServiceFailing, CodeRoleVacant, CodeNotListening, CodeRequestsFailing,
}, reasons...)

// reasons are those of them that say why tasks aren't ready.
var reasons = []Code{CodeOutOfMemory, CodeOutOfPids, CodeTaskPaused, CodeTaskRestarting}

// id returns the id of a finding's row.
func (f Finding) id() string {
	code := f.Code
	if slices.Contains(outages, code) {
		code = CodeServiceUnready
	}
	return strings.TrimSpace(strings.Join([]string{string(f.Subject.Kind), f.Subject.ID, string(code), f.part}, " "))
}

// Next returns the rows to store after an examination, each of which is an event. stored has the rows so far, and
// history returns the recent events, oldest first.
func (w *Watch) Next(
	found []Finding, stored []*api.Problem, history func() []*api.Event, now time.Time,
) []*api.Problem {
	open := map[string]*api.Problem{}
	for _, row := range stored {
		if !row.Ended {
			open[row.Id] = row
		}
	}
	if w.observe(found, open, now); len(w.seen) == 0 {
		return nil
	}
	told := index(history())
	return slices.Concat(w.end(open, told, now), w.raise(open, told, now))
}

// observe updates the sightings.
func (w *Watch) observe(found []Finding, open map[string]*api.Problem, now time.Time) {
	if w.seen == nil {
		w.seen = map[string]*sighting{}
	}
	for id, is := range sightings(found) {
		s, row := cmp.Or(w.seen[id], &sighting{first: now, last: now, calm: Notice}), open[id]
		if gap := now.Sub(s.last); s.last.Before(w.at) { // it has come back
			// Neither another problem, nor a start, nor a moment of trouble is a sign that it flaps.
			if s.Code == is.Code && !s.Planned && !is.Planned && (s.isTold || gap <= maxGap && s.news >= Notice/2) {
				s.calm = min(max(s.calm, 2*gap), maxCalm)
			}
			if gap > maxGap {
				s.first, s.news = now, 0
			}
		}
		isWorse := row == nil || slices.Index(severityNames, row.Level) < int(is.Severity-Note) ||
			row.Caused && !is.isCaused
		// The time for which a port was closed counts as soon as a client has failed.
		if w.seen[id] != nil && isWorse && (!is.Planned || is.Code == CodeNotListening) && !is.isSilent {
			s.news += now.Sub(w.at)
		} else if !isWorse {
			s.news = 0
		}
		s.Finding, s.isCaused, s.last, w.seen[id] = is.Finding, is.isCaused, now, s
	}
	for id := range open {
		w.seen[id] = cmp.Or(w.seen[id], &sighting{first: now, last: now.Add(-1), calm: Notice})
		w.seen[id].isTold = true
	}
	maps.DeleteFunc(w.seen, func(id string, s *sighting) bool { return open[id] == nil && now.Sub(s.last) > maxCalm })
	w.at = now
}

// sightings returns the worst finding for each row.
func sightings(found []Finding) map[string]sighting {
	all, isHit := map[string]sighting{}, map[string]bool{} // by stack
	add := func(f Finding, isCaused bool) {
		f.Planned = f.Planned || f.Severity == Transient
		old, has := all[f.id()]
		if slices.Contains(reasons, f.Code) && old.Code == CodeServiceUnready && !old.isCaused {
			f.Severity, f.Problem, has = max(f.Severity, old.Severity), f.Problem+"; "+old.Problem, false
		}
		if f.Code != CodeInMaintenance && (!has || f.Severity > old.Severity) {
			all[f.id()] = sighting{Finding: f, isCaused: isCaused}
		}
	}
	for _, f := range found { // those of nodes come first
		// Requests probably fail because the service needs another one of its stack, whose node has failed.
		add(f, f.Code == CodeRequestsFailing && isHit[f.Subject.Stack])
		for _, c := range f.Consequences {
			isCaused := f.Subject.Kind == KindNode
			add(c.plannedIf(c.Planned || f.Planned), isCaused)
			isHit[c.Subject.Stack] = isHit[c.Subject.Stack] || isCaused && c.Subject.Kind == KindService
		}
	}
	return all
}

// raise returns the rows of the problems that have lasted.
func (w *Watch) raise(open map[string]*api.Problem, told told, now time.Time) (rows []*api.Problem) {
	isDue := func(id string, s *sighting) bool {
		isOverdue := open[id] == nil && s.Planned && !s.isSilent && now.Sub(s.first) >= PlannedNotice
		return s.last.Equal(now) && (!s.Planned && s.news >= Notice || isOverdue)
	}
	mayJoin := func(_ string, s *sighting) bool { return s.last.Equal(now) && !s.Planned && s.news >= companyNotice }
	for _, id := range w.batch(isDue, mayJoin, func(id string) string { return w.seen[id].Subject.Stack }) {
		s := w.seen[id]
		text := strings.Trim(s.Summary+": "+s.Problem, ": ")
		row := &api.Problem{
			Id: id, Code: string(s.Code), Level: s.Severity.String(), SubjectKind: string(s.Subject.Kind),
			Subject: s.Subject.ID, Stack: s.Subject.Stack, Text: strings.ReplaceAll(text, "\n", "; "),
			Fix: s.Advice, BeganAt: cmp.Or(open[id].GetBeganAt(), timestamppb.New(s.first)),
			Caused: s.isCaused && (open[id] == nil || open[id].Caused),
		}
		if e := told.announcement(s.Finding, s.first); e != nil && open[id] == nil {
			row.AnnouncedBy, row.FollowsType, row.FollowsStack = e.Type, e.Type, e.Stack
		}
		s.news, rows = 0, append(rows, row)
	}
	return bundle(rows, api.ProblemRaised)
}

// end returns the rows of the problems that have been gone for long enough, or whose end an event has told.
func (w *Watch) end(open map[string]*api.Problem, told told, now time.Time) (rows []*api.Problem) {
	isGoneFor := func(notice time.Duration) func(string, *sighting) bool {
		return func(id string, s *sighting) bool {
			return open[id] != nil && (now.Sub(s.last) >= s.calm-Notice+notice || told.end(open[id]) != nil)
		}
	}
	stackOf := func(id string) string { return open[id].Stack }
	for _, id := range w.batch(isGoneFor(Notice), isGoneFor(2*companyNotice), stackOf) {
		row := proto.CloneOf(open[id])
		e := told.end(row)
		row.Ended, row.Others, row.FollowsType, row.FollowsStack = true, nil, e.GetType(), e.GetStack()
		if row.AnnouncedBy != "" {
			row.Caused = false // it has had an alarm of its own, so the end of its cause can't speak for it
		}
		if w.seen[id].first, w.seen[id].news = now, 0; e != nil {
			delete(w.seen, id) // the event has shown that it wasn't a gap
		}
		rows = append(rows, row)
	}
	return bundle(rows, api.ProblemEnded)
}

// batch returns the ids of the problems that are due, and of those that may join them and may have the same cause:
// they are of the same stack, or one of all these is of no stack, such as a node's.
func (w *Watch) batch(isDue, mayJoin func(id string, s *sighting) bool, stackOf func(id string) string) (ids []string) {
	stacks := map[string]bool{}
	for id, s := range w.seen {
		if isDue(id, s) {
			stacks[stackOf(id)] = true
		}
	}
	for id, s := range w.seen {
		if len(stacks) > 0 && mayJoin(id, s) && stackOf(id) == "" {
			stacks[""] = true
		}
	}
	for id, s := range w.seen {
		if isDue(id, s) || mayJoin(id, s) && (stacks[""] || stacks[stackOf(id)]) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids[:min(len(ids), maxChanges)]
}
