// Package presence says which nodes take part in an operation, and why the others are absent. An operation asks before
// it waits for a node. It then goes on without the absent ones and names them, or is refused at once, so that it never
// times out for a reason that was known. All functions are pure.
package presence

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Need is what an operation needs of a node. The zero value only needs the node to be up.
type Need struct {
	Runtime  string // must not be reported as unusable; empty: none is needed
	NewTasks bool   // the node must be neither paused nor drained
}

// Cause is why a node is absent. If several apply, the first one counts.
type Cause int

// The causes of an absence.
const (
	Removed Cause = iota + 1
	Down
	RuntimeUnusable
	Drained
	Paused
)

// Absence is a node that can't take part in an operation.
type Absence struct {
	NodeID string
	Name   string // the id, if the node was removed so long ago that its name is forgotten
	Cause  Cause
	Why    *api.Phrase // a clause such as `node "n3" is down`
}

// String returns the absence as a clause that names the node.
func (a *Absence) String() string {
	if a.Cause == Removed { // its phrase has no name
		return fmt.Sprintf("node %q was removed", a.Name)
	}
	return phrase.Text(a.Why)
}

// Check returns why a node is absent from an operation, or nil if it takes part.
func Check(v state.View, nodeID string, need Need) *Absence {
	n := v.Node(nodeID)
	if n == nil {
		return &Absence{nodeID, nameOfRemoved(v, nodeID), Removed, phrase.NodeRemoved}
	}
	absent := func(cause Cause, why *api.Phrase) *Absence {
		return &Absence{nodeID, n.Name, cause, phrase.NodeRefuses(n.Name, why)}
	}
	if n.Status != api.NodeUp {
		return absent(Down, phrase.IsDown)
	}
	if problem := spec.RuntimeError(n, need.Runtime); problem != "" {
		return absent(RuntimeUnusable, phrase.CannotUseRuntime(need.Runtime, problem))
	}
	if !need.NewTasks {
		return nil
	}
	switch {
	case n.DrainStops:
		return absent(Drained, phrase.IsDrainedToStop(n.Name))
	case n.Availability == api.NodeDrain:
		return absent(Drained, phrase.IsDrained)
	case n.Availability == api.NodePause:
		return absent(Paused, phrase.IsPaused)
	}
	return nil
}

// Split returns the ids of the nodes that take part, in the given order, and the absent nodes by name. A node that is
// given twice counts once.
func Split(v state.View, nodeIDs []string, need Need) (present []string, absent []*Absence) {
	seen := map[string]bool{}
	for _, id := range nodeIDs {
		if seen[id] {
			continue
		}
		seen[id] = true
		if a := Check(v, id, need); a != nil {
			absent = append(absent, a)
		} else {
			present = append(present, id)
		}
	}
	slices.SortFunc(absent, func(a, b *Absence) int { return strings.Compare(a.Name, b.Name) })
	return present, absent
}

func nameOfRemoved(v state.View, nodeID string) string {
	for _, gone := range v.Cluster().GetRemoved() {
		if gone.Id == nodeID && gone.Name != "" {
			return gone.Name
		}
	}
	return nodeID
}
