package problem

import (
	"cmp"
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
	// joinNotice replaces it for a problem that can be told in one message with another.
	joinNotice = 15 * time.Second
	// earlyEnd is how much sooner a problem may end in order to share a message with another.
	earlyEnd = 30 * time.Second
	// maxGap is how long a problem may be gone before the time that it has lasted counts from 0 again.
	maxGap = 2 * time.Minute
	// maxEndDelay is the longest time that a problem which flaps has to be gone before it ends.
	maxEndDelay = 10 * time.Minute
	// maxChanges is how many problems are raised or ended at a time.
	maxChanges = 1000
)

// Watch decides from one examination after another which problems become events, and which have ended. The stored rows
// say what has been told, so a new leader only starts the times anew. The zero value is ready.
//
// For example, shop/web is unready from 12:00 to 12:05. It is raised at 12:01, after Notice, and ends at 12:06. If
// shop/db has failed at 12:00:30, it is raised at 12:01 too, so that both are in one message. A row is open from when
// it is raised until it ends.
type Watch struct {
	examinedAt time.Time                  // when Next was last called
	tracked    map[string]*trackedProblem // by the id of its row

	acknowledged map[string]trackedAcknowledgement // by id; see Lapsed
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
	w.observe(found, open, now)
	if len(w.tracked) == 0 {
		return nil
	}
	events := indexEvents(history())
	// end resets or forgets the problems that it ends, so that raise doesn't raise them again in the same call.
	ended := w.end(open, events, now)
	raised := w.raise(open, events, now)
	return slices.Concat(ended, raised)
}

// observe updates the tracked problems. open has the rows of those that are raised, by id.
func (w *Watch) observe(found []Finding, open map[string]*api.Problem, now time.Time) {
	if w.tracked == nil {
		w.tracked = map[string]*trackedProblem{}
	}
	present := sightingsOf(w.withPlannedRestarts(found, now))
	for id, current := range present {
		if t := w.tracked[id]; t != nil {
			t.update(current, t.told(open[id]), w.examinedAt, now)
		} else {
			w.tracked[id] = &trackedProblem{sighting: current, firstSeen: now, lastSeen: now, endDelay: Notice}
		}
	}
	for id := range open {
		if w.tracked[id] == nil {
			// An earlier leader has raised it, and this one hasn't seen it. It counts as gone from now on.
			w.tracked[id] = &trackedProblem{firstSeen: now, lastSeen: now, endDelay: Notice}
		}
		w.tracked[id].wasRaised = true
	}
	for id, t := range w.tracked {
		_, t.isPresent = present[id]
		t.notePlannedOutage(now)
		// A problem that is gone is remembered for a while, in order to notice if it flaps.
		if open[id] == nil && now.Sub(t.lastSeen) > maxEndDelay {
			delete(w.tracked, id)
		}
	}
	w.examinedAt = now
}

// raise returns the rows of the problems that have lasted. They are bundled, so that a webhook gets one message for
// all.
func (w *Watch) raise(open map[string]*api.Problem, events eventIndex, now time.Time) (rows []*api.Problem) {
	var candidates []candidate
	for id, t := range w.tracked {
		candidates = append(candidates, candidate{id, t.Subject.Stack, t.raiseTiming(t.told(open[id]), now)})
	}
	for _, id := range chooseBatch(candidates) {
		t := w.tracked[id]
		rows = append(rows, t.raisedRow(t.told(open[id]), events))
		t.isDueAgain = false
		t.unreportedFor = 0
	}
	return bundle(rows, api.ProblemRaised)
}

// raisedRow returns the row that raises a problem. If it is raised again because it got worse, previous is its row.
func (t *trackedProblem) raisedRow(previous *api.Problem, events eventIndex) *api.Problem {
	text := strings.Trim(t.Summary+": "+t.Problem, ": ")
	row := &api.Problem{
		Id: t.id(), Code: string(t.Code), Level: t.Severity.String(), SubjectKind: string(t.Subject.Kind),
		Subject: t.Subject.ID, Stack: t.Subject.Stack, Text: strings.ReplaceAll(text, "\n", "; "),
		Fix: t.Advice, BeganAt: cmp.Or(previous.GetBeganAt(), timestamppb.New(t.firstSeen)), Caused: t.hasOutsideCause,
	}
	if previous != nil {
		// Caused keeps a row from the webhooks that hear about its node instead. Once they have had an alarm for the
		// row itself, it stays unset, so that they also hear of its end.
		row.Caused = t.hasOutsideCause && previous.Caused
		return row
	}
	// If an event such as node.down has told the news, the webhooks that got it skip the event of this row.
	if e := events.announcement(t.Finding, t.firstSeen); e != nil {
		row.AnnouncedBy = e.Type
		row.FollowsType, row.FollowsStack = e.Type, e.Stack
	}
	return row
}

// end returns the rows of the problems that have been gone for long enough, or whose end an event has told.
func (w *Watch) end(open map[string]*api.Problem, events eventIndex, now time.Time) (rows []*api.Problem) {
	var candidates []candidate
	for id, row := range open {
		candidates = append(candidates, candidate{id, row.Stack, w.tracked[id].endTiming(row, events, now)})
	}
	for _, id := range chooseBatch(candidates) {
		endEvent := events.endOf(open[id])
		row := endedRow(open[id], endEvent)
		if shutdown := events.shutdownOf(row); shutdown != "" {
			row.Text += ". Since then, " + shutdown // otherwise the end would read like a recovery
		}
		rows = append(rows, row)
		if endEvent != nil {
			delete(w.tracked, id) // it is known to be over, so a return would be a new problem and no flapping
		} else {
			w.tracked[id].restart(now) // if it returns, it has to last anew, but is known to flap
		}
	}
	return bundle(rows, api.ProblemEnded)
}

// endedRow returns the row that ends a problem. endEvent is the event that has already told that, or nil.
func endedRow(open *api.Problem, endEvent *api.Event) *api.Problem {
	row := proto.CloneOf(open)
	row.Ended = true
	row.Others = nil
	row.FollowsType, row.FollowsStack = endEvent.GetType(), endEvent.GetStack()
	if row.AnnouncedBy != "" {
		row.Caused = false // it has had an alarm of its own, so the end of its cause can't speak for it
	}
	return row
}

// candidate is a problem that might be raised, or ended, now.
type candidate struct {
	id     string
	stack  string // empty: it concerns the whole cluster, as a node's problem does
	timing timing
}

// chooseBatch returns the ids of the candidates whose time has come, and of those that may join them and may have the
// same cause. Two problems may have the same cause if they are of the same stack. A cluster-wide one may be the cause
// of all.
func chooseBatch(candidates []candidate) (ids []string) {
	stacksWithMessage := map[string]bool{}
	hasClusterWide := false
	for _, c := range candidates {
		if c.timing == rightNow {
			stacksWithMessage[c.stack] = true
		}
		if c.stack == "" && c.timing != notYet {
			hasClusterWide = true
		}
	}
	if len(stacksWithMessage) == 0 {
		return nil
	}
	for _, c := range candidates {
		isRelated := hasClusterWide || stacksWithMessage[c.stack]
		if c.timing == rightNow || (c.timing == onlyWithOthers && isRelated) {
			ids = append(ids, c.id)
		}
	}
	slices.Sort(ids)
	return ids[:min(len(ids), maxChanges)] // the rest are candidates again in the next call
}
