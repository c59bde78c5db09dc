package simulate

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// This file simulates the programs behind a spec.History, after the archive of postgres(). A history follows its volume
// while a task runs on each of the two, and both nodes are connected. After an outage it catches up.

// ByReplay is the author of the write with which each replay ends, as a database begins a new timeline.
const ByReplay = "replay"

// Span is a period to any moment of which a history can take its volume.
type Span struct {
	ID       string
	From, To time.Time
	Writes   []Write // the volume's content at To
	// filledAt is when a restore or an import gave the volume this data. It is zero for the volume's first data.
	filledAt time.Time
}

// recording is the content of a history. It is never changed. Each write to the history's copy refers to the newest
// one, so that moves, backups and restores carry it along like any other data.
type recording struct {
	spans      []Span // oldest first
	afterWrite int    // Number of the copy's newest write when it was made
}

func newestWrite(content []Write) Write {
	if len(content) == 0 {
		return Write{}
	}
	return content[len(content)-1]
}

// recording returns what a copy has recorded, or nil if it has never been a history.
func (c *Copy) recording() *recording {
	newest := newestWrite(c.Writes)
	if c.unflushed != nil && c.unflushed.afterWrite == newest.Number {
		return c.unflushed
	}
	return newest.recording
}

// Spans returns the spans in the copy of a history, oldest first.
func (c *Copy) Spans() []Span {
	if r := c.recording(); r != nil {
		return r.spans
	}
	return nil
}

// flush makes all that a history has recorded part of its Writes, before a backup or a move reads them.
func (w *World) flush(c *Copy) {
	if newest := newestWrite(c.Writes); c.recording() != newest.recording {
		w.write(c, newest.By)
	}
}

// StallHistories makes all histories stop recording, while their tasks and their backups continue.
func (w *World) StallHistories() { w.historiesStall = true }

// recordHistories lets each history catch up with its volume.
func (w *World) recordHistories() {
	if w.targets.planner == nil {
		return // a history needs backups, and large worlds have none
	}
	if w.historiesStall {
		return
	}
	v := w.State.View()
	written := w.reachableCopies(v)
	for id, c := range written {
		h := v.HistoryIn(id)
		if h == nil {
			continue
		}
		if source, found := written[api.VolumeID(api.StackOfSubject(id), h.Of)]; found {
			c.record(source.Writes, source.filledAt, w.Now)
		}
	}
}

// writtenCopy is a copy that a task writes to.
type writtenCopy struct {
	*Copy
	filledAt time.Time // as in Span
}

// whenFilled returns when the copy of a volume that a task uses got its data from a restore or an import, or zero. That
// copy may be in the trash already.
func whenFilled(v state.View, t *api.Task, volume string) time.Time {
	for _, row := range v.Copies(volume) {
		isUsed := row.NodeId == t.NodeId && row.Generation == t.Generations[volume]
		if isUsed && row.Origin.GetAt() != nil {
			return row.Origin.At.AsTime()
		}
	}
	return time.Time{}
}

// reachableCopies returns the copies that running tasks write to on connected nodes, by the ids of their volumes.
func (w *World) reachableCopies(v state.View) map[string]writtenCopy {
	copies := map[string]writtenCopy{}
	for _, node := range sortedKeys(w.agents) {
		a := w.agents[node]
		for _, task := range sortedKeys(a.mounts) {
			if a.isDisconnected || a.actual[task].GetState() != api.TaskState_TASK_STATE_RUNNING {
				continue
			}
			// A node that returns runs its lost tasks until its agent has had a turn. The archive connects by the
			// service's name, which no longer leads to them.
			if !state.Live(v.Task(task)) {
				continue
			}
			if !strings.HasSuffix(v.Task(task).SlotId, ".1") {
				continue // other slots may have copies of their own, which no history records
			}
			for _, u := range a.mounts[task] {
				if !u.ReadOnly {
					copies[u.ID] = writtenCopy{u.Copy, whenFilled(v, v.Task(task), u.ID)}
				}
			}
		}
	}
	return copies
}

// record adds the present content of a volume to its history.
func (c *Copy) record(content []Write, filledAt, now time.Time) {
	spans := slices.Clone(c.Spans())
	ownWrite := newestWrite(c.Writes).Number
	if len(spans) == 0 || !spans[len(spans)-1].isContinuedBy(content, filledAt) {
		// A count alone would repeat after the history itself was restored.
		id := fmt.Sprintf("%d-%d", len(spans)+1, ownWrite)
		spans = append(spans, Span{ID: id, From: now, filledAt: filledAt})
	}
	newest := &spans[len(spans)-1]
	newest.To = now
	newest.Writes = content
	c.unflushed = &recording{spans: spans, afterWrite: ownWrite}
}

func (s Span) isContinuedBy(content []Write, filledAt time.Time) bool {
	// A database that is loaded from a dump is another one, even if it has all the writes of the span.
	if !s.filledAt.Equal(filledAt) {
		return false
	}
	n := len(s.Writes)
	if len(content) < n || newestWrite(content[:n]) != newestWrite(s.Writes) {
		return false
	}
	return !slices.ContainsFunc(content[n:], func(w Write) bool { return w.By == ByReplay })
}

// Spans returns what the command `spans` prints in a task, given by id, for the history in the volume of that name.
func (w *World) Spans(task, volume string) (spans []*api.HistorySpan, err error) {
	a := w.agents[w.State.View().Task(task).GetNodeId()]
	if a == nil || a.isDisconnected {
		return nil, errors.New("the node is not connected")
	}
	i := slices.IndexFunc(a.mounts[task], func(u Use) bool { return u.name == volume })
	if i < 0 {
		return nil, fmt.Errorf("task %q doesn't run with volume %q", task, volume)
	}
	for _, s := range a.mounts[task][i].Copy.Spans() {
		spans = append(spans, &api.HistorySpan{Id: s.ID, From: timestamppb.New(s.From), To: timestamppb.New(s.To)})
	}
	return spans, nil
}

// replayHistory does what the command `replay` does to the content of a history's backup.
func (w *World) replayHistory(backup []Write, r *api.Replay) (data []Write, reached *api.HistorySpan, err error) {
	restored := &Copy{Writes: backup}
	s, found := spanToReplay(restored.Spans(), r)
	if !found {
		return nil, nil, errors.New("the history has no such span")
	}
	until := s.To
	if r.Until != nil && r.Until.AsTime().Before(until) {
		until = r.Until.AsTime()
	}
	for _, write := range s.Writes {
		if !write.At.After(until) {
			data = append(data, write)
		}
	}
	w.writesMade++
	data = append(data, Write{By: ByReplay, Number: w.writesMade, At: w.Now})
	return data, &api.HistorySpan{Id: s.ID, To: timestamppb.New(until)}, nil
}

func spanToReplay(spans []Span, r *api.Replay) (_ Span, found bool) {
	for _, s := range slices.Backward(spans) {
		beginsTooLate := r.Until != nil && r.Until.AsTime().Before(s.From)
		if !beginsTooLate && (r.Span == "" || r.Span == s.ID) {
			return s, true // if it ends too early, the time that the replay reports shows that
		}
	}
	return Span{}, false
}
