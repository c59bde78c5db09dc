package simtest_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// trial is a world whose data an oracle watches.
type trial struct {
	*simulate.World
	t      failer
	oracle *simtest.Oracle
	story  []string
	// pauseAt is the entry after which the leader and the agents are interrupted; 0: none.
	pauseAt int
	asking  bool // the entries are the answer to an operator's command about copies
}

type failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

var (
	hosts     = []string{"a", "b", "c"}
	errPaused = errors.New("paused")
)

func newTrial(t failer, w *simulate.World) *trial { return newTrialOn(t, w, hosts) }

func newTrialOn(t failer, w *simulate.World, hosts []string) *trial {
	w.Strategy, w.JobsEnd = byPolicy{}, true
	r := &trial{World: w, t: t, oracle: simtest.NewOracle(w)}
	w.Committed = r.committed
	for _, host := range hosts {
		r.check(w.NodeUp(&api.Node{Id: host}))
	}
	return r
}

func (r *trial) committed(_ state.View, deltas []state.Delta) error {
	for _, d := range deltas {
		if text := r.Describe(d); text != "" {
			r.story = append(r.story, "    "+strings.ReplaceAll(text, "\n", "\n    "))
		}
	}
	r.oracle.Committed(deltas, func(*api.Volume) bool { return r.asking })
	if r.Entries == r.pauseAt {
		return errPaused
	}
	return r.oracle.Mistake
}

func (r *trial) tell(format string, args ...any) {
	r.story = append(r.story, r.Now.Format("Jan 2 15:04:05.0 ")+fmt.Sprintf(format, args...))
}

// check ends the test with the whole story if there is an error, or if the oracle has seen a mistake.
func (r *trial) check(err error) {
	if errors.Is(err, errPaused) {
		err = nil
	}
	if err = cmp.Or(r.oracle.Mistake, err); err != nil {
		r.t.Helper()
		r.t.Fatalf("%v\n\n%s\n\n%s\n%s\n%s",
			err, strings.Join(r.story, "\n"), r.Show(), r.ShowVolumes(), showDisks(r.World))
	}
}

// try is like check for a command that the cluster may refuse.
func (r *trial) try(err error) {
	if refusal := (*state.Refusal)(nil); errors.As(err, &refusal) {
		r.story, err = append(r.story, "    refused: "+refusal.Text), nil
	}
	r.check(err)
}

// ask gives a command by which an operator gives up or chooses copies.
func (r *trial) ask(command func() error) {
	r.asking = true
	defer func() { r.asking = false }()
	r.try(command())
}

// run lets time pass, but stops after a number of entries unless that is 0. It reports whether it has stopped there.
func (r *trial) run(d time.Duration, entries int) (paused bool) {
	if entries > 0 {
		r.pauseAt = r.Entries + entries
	}
	err := r.Advance(d)
	if r.pauseAt = 0; err == nil {
		r.oracle.CheckAtRest()
	}
	r.check(err)
	return err != nil
}

// heal ends all faults but the loss of data, and lets the cluster come to rest.
func (r *trial) heal() {
	r.tell("all faults end")
	r.Mend("bad")
	for _, host := range hosts {
		if known, down := r.NodeState(host); !known || down {
			r.check(r.NodeUp(&api.Node{Id: host}))
		}
		r.check(r.NodeSet(host, &api.SetNode{Availability: api.NodeActive}))
		r.DelayReports(host, false)
		r.SetFree(host, 1<<40)
	}
	r.run(3*time.Hour, 0)
	if busy := r.State.View().BusyVolumes(); len(busy) > 0 {
		r.check(fmt.Errorf("the %s of %s never ends", busy[0].Operation.Kind, busy[0].Id))
	}
}

// idle returns why each slot that should have a running task has none, by its id.
func (r *trial) idle() map[string]string {
	v, running, all := r.State.View(), r.Running(), map[string]string{}
	for _, svc := range v.Services() {
		for _, slot := range v.SlotsOf(svc.Id) {
			if !state.IsRegular(slot) || running[slot.Id] > 0 || svc.Removed || v.Stack(svc.Stack).GetStopped() {
				continue
			}
			tasks := slices.DeleteFunc(v.TasksIn(slot.Id), func(t *api.Task) bool { return !state.Live(t) })
			if len(tasks) == 0 && svc.Spec.Mode == api.ModeJob {
				continue
			}
			// After a rollback, the slot waits for an older task than its newest one.
			own := slices.DeleteFunc(slices.Clone(tasks), func(t *api.Task) bool { return t.Version != slot.Version })
			t := cmp.Or(state.Latest(own), state.Latest(tasks))
			all[slot.Id] = cmp.Or(phrase.Reason(t.GetWait()), t.GetStatus().GetMessage())
		}
	}
	return all
}

// checkRunning fails unless all slots have a task that really runs.
func (r *trial) checkRunning() {
	for slot, why := range r.idle() {
		r.check(fmt.Errorf("%s is left stopped: %s", slot, why))
	}
}
