package simulate

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// After its release, a Play acts as an operator who makes one request at a time: first each of Play.Moves, and then,
// for each node in Play.Drain, the drain and a move of each volume on that node.

// Move is a request of `orch volume move`.
type Move struct {
	Volume   string // id
	From, To string // names of nodes; either may be empty
	MaxStop  time.Duration
	Force    bool
}

// PlayedMove is the result of a move in a Play.
type PlayedMove struct {
	Volumes  []string // names of all that moves together
	From, To string
	// Outcome is succeeded or failed; refused if it never began; under_way if it didn't end.
	Outcome, Reason string
	Steps           []string
	Stopped         time.Duration

	operation string // id
}

// drainTimeout is how long a Play waits for tasks to leave a drained node, as `orch node drain --wait` does.
const drainTimeout = 10 * time.Minute

// mover is how far a run has come with what follows its release.
type mover struct {
	moved, drained int       // how many of the Play's Moves and Drain have begun
	tried          []string  // ids of the volumes that were asked to leave the node that was drained last
	actedAt        time.Time // of the operator's last request
}

// operate makes the operator's next request, unless a move is in progress, and reports whether it has made one.
func (r *run) operate() (requested bool, err error) {
	v := r.State.View()
	if len(v.BusyVolumes()) > 0 {
		return false, nil
	}
	if r.moved < len(r.Moves) {
		r.moved++
		return true, r.move(r.Moves[r.moved-1])
	}
	if r.drained > 0 { // each volume gets one attempt to leave its node before the next node is drained
		node := r.Drain[r.drained-1] // the one that was drained last
		for _, row := range r.TiedTo(node) {
			if !slices.Contains(r.tried, row.Id) {
				return true, r.move(Move{Volume: row.Id, From: node})
			}
		}
	}
	if r.drained == len(r.Drain) {
		return false, nil
	}
	r.drained++
	r.tried = nil
	r.actedAt = r.Now
	return true, r.NodeSet(r.Drain[r.drained-1], &api.SetNode{Availability: api.NodeDrain})
}

// move requests a move. A refusal is one of the Play's results.
func (r *run) move(m Move) error {
	m.Volume = r.State.View().StoredVolume(m.Volume) // a renamed volume keeps its first id
	m.MaxStop = r.MaxStop                            // a Play has one limit for all moves
	r.tried = append(r.tried, m.Volume)
	r.actedAt = r.Now
	number := len(r.out.Moves)
	// If this starts an operation, its entry passes through noteMove, which appends to r.out.Moves. err may then still
	// be errKilled, a simulated crash of the leader, which the caller handles.
	err := r.Move(m)
	if hasBegun := len(r.out.Moves) > number; hasBegun {
		// noteMove has recorded it, with all the volumes that move along.
		for _, name := range r.out.Moves[number].Volumes {
			r.tried = append(r.tried, api.VolumeID(r.After.Spec.Name, name))
		}
		return err
	}
	// No operation has begun: the request was refused, or there was nothing to copy.
	played := &PlayedMove{
		Volumes: []string{rollout.Short(m.Volume)}, From: m.From, To: m.To, Outcome: api.OutcomeSucceeded,
	}
	r.out.Moves = append(r.out.Moves, played)
	var refusal *state.Refusal
	if errors.As(err, &refusal) {
		played.Outcome, played.Reason = "refused", refusal.Text
		return nil
	}
	return err
}

// isOperatorWaiting reports whether a move or a drain is unfinished, and the operator's patience lasts until next,
// which is the time of the next event.
func (r *run) isOperatorWaiting(next time.Time) bool {
	if next.IsZero() || r.actedAt.IsZero() {
		return false // nothing will happen any more, or nothing was requested
	}
	v := r.State.View()
	waited := next.Sub(r.actedAt)
	if len(v.BusyVolumes()) > 0 {
		return waited <= maxLookAhead
	}
	hasLiveTasks := func(node string) bool { return slices.ContainsFunc(v.TasksOn(r.nodeID(node)), state.Live) }
	return waited < drainTimeout && slices.ContainsFunc(r.Drain, hasLiveTasks)
}

// noteMove records the change of a row. If a move has entered a step with it, noteMove returns the number of the move
// and the step.
func (p *Played) noteMove(v state.View, row *api.Volume) (number int, entered string) {
	op := row.Operation
	if op == nil {
		return 0, ""
	}
	number = slices.IndexFunc(p.Moves, func(m *PlayedMove) bool { return m.operation == op.Id })
	if number < 0 {
		number = len(p.Moves)
		p.Moves = append(p.Moves, &PlayedMove{
			operation: op.Id, From: v.Node(op.Source).GetName(), To: v.Node(op.Target).GetName(),
		})
	}
	m := p.Moves[number]
	m.Outcome, m.Stopped = cmp.Or(op.Outcome, "under_way"), op.Stopped.AsDuration()
	m.Reason = cmp.Or(phrase.Reason(op), phrase.Reason(op.Wait))
	if !slices.Contains(m.Volumes, row.Name()) {
		m.Volumes = append(m.Volumes, row.Name())
	}
	if slices.Contains(m.Steps, op.Step) {
		return number, ""
	}
	m.Steps = append(m.Steps, op.Step)
	return number, op.Step
}
