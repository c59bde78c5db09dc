package simtest

import (
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/simulate"
)

type eventKind int

const (
	newStack eventKind = iota
	updateStack
	stackAction
	nodeUpOrDown
	nodeChange
	nodeRemoval
	rebalance
	taskEnd
	rolloutSignal
	newLeader
	newCount
)

// eventKinds repeats a kind to make it more likely. Another order would change the script that each seed generates.
var eventKinds = []eventKind{
	newStack, newStack, nodeUpOrDown, nodeChange, stackAction, taskEnd, taskEnd, taskEnd, rolloutSignal, newLeader,
	newCount, updateStack, updateStack, updateStack, nodeChange, nodeRemoval, rebalance,
}

// RandomEvent causes one of the eventKinds in a world with the stack "app" and the nodes a, b and c. An event that
// doesn't apply, such as the removal of a node that hasn't joined, does nothing.
func RandomEvent(t *rapid.T, w *simulate.World) error {
	node := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "node")
	v := w.State.View()
	if w.Nodes() == 0 && rapid.IntRange(0, 4).Draw(t, "no nodes") > 0 { // few worlds should stay empty
		if err := w.NodeUp(&api.Node{Id: node}); err != nil {
			return err
		}
	}
	switch eventKinds[rapid.IntRange(0, len(eventKinds)-1).Draw(t, "event")] {
	case newStack:
		_, err := w.Apply(withAutoscale(w, drawStack(t)), "run")
		return err
	case updateStack:
		_, err := w.Apply(drawUpdate(t, w), "run")
		return err
	case nodeUpOrDown:
		if known, down := w.NodeState(node); !known || down {
			return w.NodeUp(&api.Node{Id: node})
		}
		return w.NodeDown(node)
	case nodeChange:
		if known, _ := w.NodeState(node); known {
			return w.NodeSet(node, &api.SetNode{
				Availability: rapid.SampledFrom([]string{"", "active", "drain", "pause"}).Draw(t, "availability"),
				Labels:       map[string]string{"disk": rapid.SampledFrom([]string{"", "ssd"}).Draw(t, "disk")},
			})
		}
	case nodeRemoval:
		if known, _ := w.NodeState(node); known && rapid.IntRange(0, 2).Draw(t, "remove") == 0 { // keep it rare
			return w.NodeRemove(node)
		}
	case rebalance:
		_, err := w.Rebalance()
		return err
	case stackAction:
		if v.Stack("app") != nil {
			return w.SetStack("app", rapid.SampledFrom([]string{"stop", "start", "start", "remove"}).Draw(t, "action"))
		}
	case taskEnd:
		if tasks := v.Tasks(); len(tasks) > 0 {
			task := rapid.SampledFrom(tasks).Draw(t, "task")
			failure := rapid.SampledFrom([]string{"", "broke"}).Draw(t, "end")
			w.EndTask(task.Id, failure)
		}
	case rolloutSignal:
		if all := v.Services(); len(all) > 0 {
			signal := rapid.SampledFrom([]string{"pause", "resume", "abort"}).Draw(t, "signal")
			_ = w.Signal(rapid.SampledFrom(all).Draw(t, "service").Id, signal) // refused where it makes no sense
		}
	case newLeader:
		return w.KillLeader()
	case newCount:
		return RandomScale(t, w)
	}
	return nil
}
