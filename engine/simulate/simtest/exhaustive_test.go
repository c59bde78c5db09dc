package simtest_test

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/state"
)

var searchDepth = flag.Int("depth", 3, "the length of the sequences of events that TestOneReplicaHasOneCopy tries")

// If a service never has two replicas, only one copy of its volume ever has data. Unlike the oracle's rules, which are
// checked too, this one has no exemptions.
//
// The test tries all sequences of searchEvents on two nodes, the shortest first. It only continues the first of those
// that lead to the same situation.
func TestOneReplicaHasOneCopy(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(1000)) // it keeps little, and makes much garbage

	events := searchEvents()
	seen := map[situation]bool{situationOf(sequence{}.play(t)): true}
	frontier := []sequence{{}}
	for depth := 1; depth <= *searchDepth; depth++ {
		var next []sequence
		for _, prefix := range frontier {
			c := prefix.play(t)
			for _, e := range events {
				if !e.play(c) {
					continue // the world is untouched, so the next event can have it
				}
				if reached := situationOf(c); !seen[reached] {
					seen[reached] = true
					next = append(next, slices.Concat(prefix, sequence{e}))
				}
				c = prefix.play(t)
			}
		}
		frontier = next
		t.Logf("depth %d: %d situations", depth, len(seen))
	}
}

// sequence is a list of events, which follow the first deployment of a service without volumes.
type sequence []searchEvent

// play returns a new world in which the events have happened.
func (s sequence) play(t *testing.T) *chance {
	c := &chance{trial: newTrialOn(t, simulate.New(), searchHosts)}
	c.Quick = true
	c.deploy(firstSearchPlaybook())
	c.run(settleTime, 0)
	for _, e := range s {
		e.play(c)
	}
	return c
}

// play lets the event happen and checks the rules. It reports false if the event changes nothing or is refused.
func (e searchEvent) play(c *chance) bool {
	if !e.happen(c) {
		return false
	}
	c.tell("tick %s", e.wait)
	c.run(e.wait, 0)
	c.Write()
	c.check(checkSingleCopies(c.Copies()))
	return true
}

// checkSingleCopies returns an error if a volume or folder has data on two hosts.
func checkSingleCopies(copies []*simulate.Copy) error {
	hostOf := map[string]string{}
	for _, c := range copies {
		if len(c.Writes) == 0 {
			continue
		}
		if other, found := hostOf[c.Name]; found {
			return fmt.Errorf("%s has data on %s and on %s", c.Name, other, c.Host)
		}
		hostOf[c.Name] = c.Host
	}
	return nil
}

// situation is the hash of a world without its times, counters, images and history. Worlds that differ only in those
// count as one, which keeps the search small, but may hide a fault that depends on them.
type situation [sha256.Size]byte

func situationOf(c *chance) situation {
	var facts []string
	note := func(values ...any) { facts = append(facts, fmt.Sprintln(values...)) }
	v := c.State.View()

	note("playbook", serviceShape(c.playbook.Services[0]))
	note("release", v.Underway(stack).GetPhase(), v.Release(stack, v.Stack(stack).Release).Outcome)
	for _, n := range v.Nodes() {
		note("node", n.Name, n.Status, n.Availability, n.VolumesUnreported)
	}
	for _, svc := range v.Services() {
		note("service", svc.Removed, serviceShape(svc.Spec), serviceShape(svc.StableSpec),
			svc.Version == svc.StableVersion, currentOp(v.Rollout(svc.RolloutId)))
		for _, s := range v.SlotsOf(svc.Id) {
			note("slot", s.Id, s.Group, s.Removed, s.NodeId, s.Version == svc.Version)
		}
	}
	for _, t := range v.Tasks() {
		if state.Live(t) {
			note("task", t.SlotId, t.NodeId, t.Status.GetState(), t.Desired, t.Hold, t.Unreachable,
				t.Wait.GetReasonPhrase().GetCode(), t.Version == v.Service(t.ServiceId).Version,
				mountsShape(v.Version(t.ServiceId, t.Version).GetTask()))
		}
	}
	for _, row := range v.Volumes() {
		note("row", row.Id, row.NodeName, row.Exists, row.Empty, row.Written, row.Missing, row.InTrash(), row.Slots)
	}
	for _, onDisk := range c.Copies() {
		note("copy", onDisk.Host, onDisk.Name, len(onDisk.Writes) > 0)
	}
	slices.Sort(facts)
	return sha256.Sum256([]byte(strings.Join(facts, "")))
}

func serviceShape(s *api.ServiceSpec) string {
	return fmt.Sprintln(s.GetName(), s.GetMode(), s.GetUpdate().GetStrategy(), mountsShape(s.GetTask()))
}

func mountsShape(t *api.TaskSpec) (shape string) {
	for _, m := range t.GetMounts() {
		shape += fmt.Sprint(m.Source, m.Shared)
	}
	return shape
}

// currentOp names what a rollout is doing. It is empty if none is in progress.
func currentOp(r *api.Rollout) string {
	if r.GetOutcome() != "" || len(r.GetJournal()) == 0 {
		return ""
	}
	return r.Phase + " " + r.Journal[len(r.Journal)-1].Kind
}
