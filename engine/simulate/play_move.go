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

// operatorRequests is how far the operator has come.
type operatorRequests struct {
	movesLeft  []Move
	drainsLeft []string  // names of nodes
	draining   string    // the node that was drained last, if any
	tried      []string  // ids of the volumes that were asked to leave it
	lastAt     time.Time // zero before the first request
}

// makeNextRequest makes the operator's next request, unless a move is in progress or nothing is left.
func (r *playRun) makeNextRequest() (requested bool, err error) {
	if len(r.world.State.View().BusyVolumes()) > 0 {
		return false, nil
	}
	if moves := r.requests.movesLeft; len(moves) > 0 {
		r.requests.movesLeft = moves[1:]
		return true, r.requestMove(moves[0])
	}
	// Each volume gets one attempt to leave its node before the next node is drained.
	if node := r.requests.draining; node != "" {
		for _, row := range r.world.TiedTo(node) {
			if !slices.Contains(r.requests.tried, row.Id) {
				return true, r.requestMove(Move{Volume: row.Id, From: node})
			}
		}
	}
	if nodes := r.requests.drainsLeft; len(nodes) > 0 {
		r.requests = operatorRequests{draining: nodes[0], drainsLeft: nodes[1:], lastAt: r.world.Now}
		return true, r.world.NodeSet(nodes[0], &api.SetNode{Availability: api.NodeDrain})
	}
	return false, nil
}

// requestMove requests a move. A refusal is one of the Play's results, and no error.
func (r *playRun) requestMove(m Move) error {
	m.Volume = r.world.State.View().StoredVolume(m.Volume) // a renamed volume keeps its first id
	m.MaxStop = r.play.MaxStop
	r.requests.tried = append(r.requests.tried, m.Volume)
	r.requests.lastAt = r.world.Now

	result := r.recorder.result
	// If Move starts an operation, that gets this id, and noteMove adds it to the result when its entry is committed.
	id := r.world.nextOperationID()
	err := r.world.Move(m)
	if i := result.indexOfMove(id); i >= 0 { // it has begun, even if err is errKilled
		for _, name := range result.Moves[i].Volumes { // other volumes may move along
			r.requests.tried = append(r.requests.tried, api.VolumeID(r.play.After.Spec.Name, name))
		}
		return err
	}
	// No operation has begun: the request was refused, or there was nothing to copy.
	played := &PlayedMove{
		Volumes: []string{rollout.Short(m.Volume)}, From: m.From, To: m.To, Outcome: api.OutcomeSucceeded,
	}
	result.Moves = append(result.Moves, played)
	var refusal *state.Refusal
	if errors.As(err, &refusal) {
		played.Outcome, played.Reason = "refused", refusal.Text
		return nil
	}
	return err
}

// isOperatorWaiting reports whether a move or a drain is unfinished, and the operator's patience lasts until next,
// which is the time of the next event.
func (r *playRun) isOperatorWaiting(next time.Time) bool {
	if next.IsZero() || r.requests.lastAt.IsZero() {
		return false // nothing will happen any more, or nothing was requested
	}
	v := r.world.State.View()
	waited := next.Sub(r.requests.lastAt)
	if len(v.BusyVolumes()) > 0 {
		return waited <= maxLookAhead
	}
	hasLiveTasks := func(node string) bool {
		return slices.ContainsFunc(v.TasksOn(r.world.nodeID(node)), state.Live)
	}
	return waited < drainTimeout && slices.ContainsFunc(r.play.Drain, hasLiveTasks)
}

// indexOfMove returns the index of an operation in p.Moves, or -1.
func (p *Played) indexOfMove(id string) int {
	return slices.IndexFunc(p.Moves, func(m *PlayedMove) bool { return m.operation == id })
}

// noteMove records the progress of a row's move, and returns the move's index in Played.Moves.
func (r *recorder) noteMove(v state.View, row *api.Volume) (number int, isNewStep bool) {
	op := row.Operation
	number = r.result.indexOfMove(op.Id)
	if number < 0 {
		number = len(r.result.Moves)
		r.result.Moves = append(r.result.Moves, &PlayedMove{
			operation: op.Id, From: v.Node(op.Source).GetName(), To: v.Node(op.Target).GetName(),
		})
	}
	m := r.result.Moves[number]
	m.Outcome, m.Stopped = cmp.Or(op.Outcome, "under_way"), op.Stopped.AsDuration()
	m.Reason = cmp.Or(phrase.Reason(op), phrase.Reason(op.Wait))
	if !slices.Contains(m.Volumes, row.Name()) {
		m.Volumes = append(m.Volumes, row.Name())
	}
	if slices.Contains(m.Steps, op.Step) {
		return number, false
	}
	m.Steps = append(m.Steps, op.Step)
	return number, true
}
