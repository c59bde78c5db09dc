package refresh

import (
	"errors"
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/verdict"
)

// clusterObstacle returns why no stack is refreshed, or nil.
func clusterObstacle(v state.View) error {
	switch {
	case v.Cluster().GetVersion() < state.KeepsTags:
		return errors.New("some engines are too old for automatic refreshes; run `orch upgrade`")
	case v.IsRehearsal():
		return errors.New("the cluster is a rehearsal, which refreshes nothing by itself")
	case v.Cluster().TagChecksEvery() <= 0:
		return errors.New("the checks of tags are turned off, so the newer image may have been withdrawn; " +
			"an admin can turn them on with `orch image checks 6h`")
	}
	return nil
}

// stackObstacle returns why a stack isn't meant to be changed now, or nil.
func stackObstacle(v state.View, st *api.Stack) error {
	outcome := v.Release(st.Name, st.Release).GetOutcome()
	switch {
	case st.Removed:
		return errors.New("the stack is being removed")
	case st.Stopped:
		return fmt.Errorf("the stack is stopped; refreshes have to wait for `orch stack start %s`", st.Name)
	case outcome == "" || outcome == api.OutcomePaused:
		return fmt.Errorf("release %d hasn't ended, and refreshes wait for that; "+
			"`orch status %s` shows how it is going", st.Release, st.Name)
	}
	return nil
}

// stackProblem returns what is wrong with a stack, or nil. A release would hide that, or blame the new image for it.
func stackProblem(v state.View, st *api.Stack, now time.Time) error {
	problem := func(what, why string) error {
		if why != "" {
			what += " (" + why + ")"
		}
		return fmt.Errorf("%s; refreshes continue once that is resolved, see `orch status %s`", what, st.Name)
	}
	for _, row := range v.VolumesOf(st.Name) {
		if row.Busy() {
			return fmt.Errorf("an operation on volume %q is in progress; refreshes continue once it has ended", row.Id)
		}
	}
	status := verdict.NewJudge(v, now).Stack(st.Name)
	judged := verdict.OfStack(status)
	if !judged.IsHealthy() {
		return problem("the stack isn't healthy", verdict.Describe(judged.Health.Cause))
	}
	// A release wakes a service that sleeps, to prove the new image. If that can't start, the image would be blamed.
	for _, svc := range status.Services {
		why := svc.NextStart.GetProblem()
		if why != "" && verdict.OfService(status, svc).Health.State == api.HealthAsleep {
			return problem(fmt.Sprintf("service %s couldn't wake", svc.Name), why)
		}
	}
	switch {
	case judged.Change.State == api.ChangeNone:
		return nil
	case judged.Change.State == api.ChangeFailedRestored && state.IsRefresh(v.Release(st.Name, st.Release)):
		return nil // or one bad image would leave a cluster that nobody touches unpatched for good
	case judged.HasFailed():
		return fmt.Errorf("the stack's last change has failed; refreshes continue after a release that succeeds, "+
			"see `orch status %s`", st.Name)
	}
	return problem("the stack's last change hasn't finished", verdict.Describe(judged.Change.Cause))
}

// isAutomatic reports whether a release, which may be nil, is an automatic refresh.
func isAutomatic(r *api.Release) bool { return r.GetRefresh().GetAutomatic() }
