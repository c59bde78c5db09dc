package together

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/verdict"
)

// maxStandstill is how long a stack may count as being on its way while nothing moves.
const maxStandstill = 4 * time.Minute

// maxStall is that limit while restic runs. Only its stall timeout of five minutes shows that a target is silent.
const maxStall = 6 * time.Minute

// samples counts the verdicts that were checked, by the index of their entry in verdict.Table.
var samples = map[int]int{}

// logSamples prints how often each entry of the table has occurred.
func logSamples(t *testing.T) {
	for i, e := range verdict.Table {
		t.Logf("%7d samples of %q: health %q, change %q", samples[i], e.Badge, e.Health, e.Change)
	}
}

// checkVerdicts checks the health and the change of each stack and service. It runs after each line of a script.
func (c *cluster) checkVerdicts() {
	v := c.State.View()
	for _, stack := range c.statuses() {
		for _, s := range stack.Services {
			svc := v.Service(spec.ServiceID(stack.Stack, s.Name))
			c.check(c.checkHealth(svc, s.Health))
			c.checkVerdict(svc.Id, verdict.OfService(stack, s))
		}
		c.checkVerdict(stack.Stack, verdict.OfStack(stack))
		c.check(c.checkSummary(stack))
	}
}

// checkVerdict checks what holds for both stacks and services.
func (c *cluster) checkVerdict(id string, v verdict.Verdict) {
	samples[indexInTable(v)]++
	if indexInTable(v) < 0 {
		c.failf("the table lacks an entry: %s has %v", id, v)
	}
	if v.Health.Since.AsTime().After(c.Now) || v.Change.Since.AsTime().After(c.Now) {
		c.failf("a verdict starts in the future: %s has %v", id, v)
	}
	if !v.IsHealthy() {
		c.check(c.checkCause(id, v.Health.State, v.Health.Cause))
	}
	c.check(c.checkStart(id, v))
	if v.Change.State != api.ChangeNone {
		c.check(c.checkCause(id, v.Change.State, v.Change.Cause))
	}
	c.check(c.checkMovement(id, v))
}

// sighting is the health that a service or a stack had at a time.
type sighting struct {
	at     time.Time
	health *api.HealthVerdict
}

// checkStart returns an error if bad health claims to be older than the last good one.
func (c *cluster) checkStart(id string, v verdict.Verdict) error {
	if v.IsHealthy() {
		if c.isAtRest {
			c.lastHealthy[id] = sighting{c.Now, v.Health}
		}
		return nil
	}
	last := c.lastHealthy[id]
	hasServed := last.health.GetState() == api.HealthOK && last.health.Serving > 0
	mayOutlastAStop := v.HasFault() || v.Health.Cause.GetCode() == api.CauseOperation
	if mayOutlastAStop && !hasServed {
		return nil // the cause may have begun at a time when no task was wanted, and nothing has served since
	}
	if v.Health.Since != nil && v.Health.Since.AsTime().Before(last.at) {
		return fmt.Errorf("an outage starts too early: %s was healthy at %s, and has %v", id, last.at, v)
	}
	return nil
}

func indexInTable(v verdict.Verdict) int {
	entry := v.Entry()
	return slices.IndexFunc(verdict.Table, func(e verdict.Entry) bool { return reflect.DeepEqual(e, entry) })
}

// checkCause returns an error if a cause says nothing, or blames the wrong node or service.
func (c *cluster) checkCause(id, of string, cause *api.VerdictCause) error {
	if cause.GetCode() == "" || cause.Text == "" {
		return fmt.Errorf("%s has no cause with a text: %s has %v", of, id, cause)
	}
	if cause.Dependency == id {
		return fmt.Errorf("a service blames itself as a dependency: %s has %v", id, cause)
	}
	// A task's wait keeps its reason until the leader's next pass.
	isKnown, isDown := c.NodeState(cause.Node)
	if cause.Code == api.CauseNodeDown && isKnown && !isDown && c.isAtRest {
		return fmt.Errorf("a node that isn't down gets the blame: %s has %v", id, cause)
	}
	return nil
}

// checkSummary returns an error if a stack looks better than one of its services.
func (c *cluster) checkSummary(stack *api.StackStatus) error {
	if want := c.healthOfStack(stack); stack.Health.State != want {
		return fmt.Errorf("a stack that is %s counts as %s: %s", want, stack.Health.State, stack.Stack)
	}
	alarm := map[verdict.Tone]int{verdict.Warn: 1, verdict.Bad: 2}
	shown := verdict.OfStack(stack).Entry()
	for _, s := range stack.Services {
		v := verdict.OfService(stack, s)
		// A rollback needs nobody, and neither does a failure to which the open release has yet to respond.
		needsNobody := v.Entry().Change == api.ChangeProgressing || (v.HasFailed() && stack.Outcome == "")
		if !needsNobody && alarm[v.Entry().Tone] > alarm[shown.Tone] {
			return fmt.Errorf("a stack that is %q hides a service that is %q: %s/%s has %v",
				shown.Badge, v.Entry().Badge, stack.Stack, s.Name, v)
		}
	}
	return nil
}

// noteMovement records that a stack has got further. A crash loop doesn't count.
func (c *cluster) noteMovement(d state.Delta) {
	switch row := d.After.(type) {
	case *api.Release:
		c.movedAt[row.Stack] = c.Now
	case *api.Rollout:
		c.movedAt[stackOf(row.ServiceId)] = c.Now
	case *api.Volume:
		c.movedAt[row.Stack()] = c.Now
	case *api.BackupRun:
		// A replay first backs up its archive, and then reads that. Each of these runs has a stall timeout of its own.
		before, _ := d.Before.(*api.BackupRun)
		if row.Replay != nil && row.Step != before.GetStep() {
			c.movedAt[stackOf(row.Subject)] = c.Now
		}
	case *api.Task:
		if row.Failures == 0 || state.Ready(row) {
			c.movedAt[stackOf(row.ServiceId)] = c.Now
		}
	}
}

func stackOf(id string) string {
	stack, _, _ := strings.Cut(id, "/")
	return stack
}

// checkMovement returns an error if a verdict says that waiting is enough, although nothing has moved for long.
func (c *cluster) checkMovement(id string, v verdict.Verdict) error {
	standstill := c.Now.Sub(c.movedAt[stackOf(id)])
	if !c.isAtRest || standstill < maxStandstill {
		return nil
	}
	isReadingBackup := slices.ContainsFunc(c.State.View().BusyVolumes(), func(row *api.Volume) bool {
		return row.Stack() == stackOf(id) && row.Operation.Step == api.VolumeRestoring
	})
	if isReadingBackup && standstill < maxStall {
		return nil
	}
	if v.Change.State == api.ChangeProgressing {
		return fmt.Errorf("a change progresses without moving: for %s, %s has %v", standstill, id, v)
	}
	isStarting := !v.IsHealthy() && !v.HasFault()
	explanations := []string{api.ChangeQueued, api.ChangeBlocked, api.ChangeAwaitingOperator}
	if isStarting && !slices.Contains(explanations, v.Change.State) {
		return fmt.Errorf("tasks start without moving: for %s, %s has %v", standstill, id, v)
	}
	return nil
}
