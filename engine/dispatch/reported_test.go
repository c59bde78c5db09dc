package dispatch_test

import "testing"

func TestTasksAreUnreportedUntilANewAgentHasObservedThem(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.deploy(2)
		one, two := r.assign(1, "n1"), r.assign(2, "n1")
		isReported := func(id string) bool { return r.d.Followed().HasReported(r.task(id)) }

		a := r.hello("n1", running(one), running(two))
		if !isReported(one) || !isReported(two) {
			t.Error("the statuses of a hello don't count")
		}
		a.leave()
		r.eventually("the end of the session", func() bool { return !isReported(one) })

		a = r.hello("n1")
		held := make(chan struct{})
		r.gate.held.Store(&held)
		unready := running(one)
		unready.Ready = false
		a.report(unready)
		a.sync()
		if isReported(one) {
			t.Error("a report counts before it is committed")
		}
		close(held)
		r.eventually("the first report", func() bool { return isReported(one) })
		if r.task(one).Status.Ready || isReported(two) {
			t.Errorf("the first task is %v; the second is reported: %t", r.task(one), isReported(two))
		}
		a.report(running(two))
		r.eventually("a report that changes nothing", func() bool { return isReported(two) })
	})
}
