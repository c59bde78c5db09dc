package state_test

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// jobs returns a state with the job "s/j", and a function that applies a command to it, a second after the one before.
func jobs(t *testing.T, set uint32) (*state.State, func(*api.Command) error) {
	t.Helper()
	s, index := state.New(), uint64(0)
	apply := func(c *api.Command) error {
		index++
		c.Time, c.Version = &timestamppb.Timestamp{Seconds: int64(index)}, set
		return s.Apply(index, c).Err
	}
	job := &api.ServiceSpec{Name: "j", Mode: api.ModeJob, Task: &api.TaskSpec{}, Job: &api.JobPolicy{}}
	err := apply(&api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
		Release:  &api.Release{Stack: "s", Spec: &api.StackSpec{Name: "s", Services: []*api.ServiceSpec{job}}},
		Versions: map[string]string{"j": "v"},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	return s, apply
}

func changeRun(run *api.JobRun) *api.Command {
	return &api.Command{Kind: &api.Command_Changes{Changes: &api.Changes{
		Services: []*api.ServiceChange{{Id: "s/j", Run: run}},
	}}}
}

func startRun() *api.Command {
	return &api.Command{Kind: &api.Command_StartRun{StartRun: &api.StartRun{ServiceId: "s/j", By: "ann"}}}
}

func cancelRun() *api.Command {
	return &api.Command{Kind: &api.Command_CancelRun{CancelRun: &api.CancelRun{ServiceId: "s/j", By: "ann"}}}
}

// A change that the control loop planned before an operator started or cancelled a run has no effect.
func TestRunsByCompareAndSet(t *testing.T) {
	at := func(seconds int64) *timestamppb.Timestamp { return &timestamppb.Timestamp{Seconds: seconds} }
	for name, tc := range map[string]struct {
		before []*api.Command
		run    *api.JobRun
		want   string // number, trigger and outcome of the newest run
	}{
		"first run":          {run: &api.JobRun{Number: 1, Trigger: "release"}, want: "1 release "},
		"operator was first": {[]*api.Command{startRun()}, &api.JobRun{Number: 1, StartedAt: at(9)}, "1 operator "},
		"missed meanwhile":   {[]*api.Command{startRun()}, &api.JobRun{Number: 1, Outcome: "missed"}, "1 operator "},
		"ends": {
			[]*api.Command{startRun()},
			&api.JobRun{Number: 1, StartedAt: at(2), Trigger: "operator", Outcome: "failed"},
			"1 operator failed",
		},
		"cancelled meanwhile": {
			[]*api.Command{startRun(), cancelRun()},
			&api.JobRun{Number: 1, StartedAt: at(2), Trigger: "operator", Outcome: "succeeded"}, "1 operator cancelled",
		},
		"next run": {
			[]*api.Command{startRun(), cancelRun()}, &api.JobRun{Number: 2, Trigger: "release"}, "2 release ",
		},
	} {
		s, apply := jobs(t, state.CommandSet)
		for _, c := range append(tc.before, changeRun(tc.run)) {
			if err := apply(c); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		run := s.View().Service("s/j").Run
		if got := fmt.Sprint(run.Number, " ", run.Trigger, " ", run.Outcome); got != tc.want {
			t.Errorf("%s: got run %s, want %s", name, got, tc.want)
		}
	}
}

// The ended runs of a job are kept, up to a number.
func TestRunsAreKept(t *testing.T) {
	s, apply := jobs(t, state.CommandSet)
	for range 30 {
		if err := apply(startRun()); err != nil {
			t.Fatal(err)
		}
		if err := apply(cancelRun()); err != nil {
			t.Fatal(err)
		}
	}
	kept := s.View().Service("s/j").EndedRuns
	if n := len(kept); n != 20 || kept[0].Number != 11 || kept[19].Number != 30 {
		t.Errorf("got %d runs, from %v to %v", n, kept[0], kept[n-1])
	}
}

// Entries of an older command set give the same state as older engines have.
func TestRunsOfOlderSets(t *testing.T) {
	s, apply := jobs(t, 6)
	if err := apply(changeRun(&api.JobRun{Number: 1, Outcome: api.OutcomeSucceeded})); err != nil {
		t.Fatal(err)
	}
	if job := s.View().Service("s/j"); job.Run.GetNumber() != 1 || len(job.EndedRuns) > 0 {
		t.Errorf("got %v", job)
	}
}

// schedule returns the release after base, which gives the job "s/j" a schedule.
func schedule(base uint64, text string) *api.Command {
	job := &api.ServiceSpec{Name: "j", Mode: api.ModeJob, Task: &api.TaskSpec{}, Job: &api.JobPolicy{Schedule: text}}
	return &api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
		Release:  &api.Release{Stack: "s", Spec: &api.StackSpec{Name: "s", Services: []*api.ServiceSpec{job}}},
		Versions: map[string]string{"j": "v"}, BaseRelease: base,
	}}}
}

// The time of a schedule's change is recorded since command set 11. Older entries give the same row as before.
func TestScheduleChangedAt(t *testing.T) {
	for set, want := range map[uint32]int64{10: 0, 11: 2} {
		s, apply := jobs(t, set)
		for base := range uint64(2) { // the second release changes nothing
			if err := apply(schedule(base+1, "0 3 * * *")); err != nil {
				t.Fatal(err)
			}
			if got := s.View().Service("s/j").ScheduleChangedAt; got.GetSeconds() != want {
				t.Errorf("set %d, release %d: changed at %v", set, base+2, got)
			}
		}
	}
}

// While an older engine may lead, only the schedules that it can run are accepted.
func TestCommandSetOfSchedules(t *testing.T) {
	for text, want := range map[string]uint32{"": 3, "*/5 3 1,15 * 0-6": 3, "0 3 * * 7": 11, "@daily": 11} {
		if got := state.RequiredSet(schedule(0, text)); got != want {
			t.Errorf("%q needs set %d, want %d", text, got, want)
		}
	}
}
