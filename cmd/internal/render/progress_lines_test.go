package render

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// transcript collects the lines for a series of statuses.
type transcript struct {
	progressLines
	now   time.Time
	lines []string
}

// lasts passes a status each second.
func (p *transcript) lasts(seconds int, services ...*api.ServiceStatus) {
	for range seconds {
		p.lines = append(p.lines, p.next(released(&api.StackStatus{Services: services}), p.now)...)
		p.now = p.now.Add(time.Second)
	}
}

func web(state, reason, failure string) *api.ServiceStatus {
	return &api.ServiceStatus{Name: "web", Want: 1, State: state, Reason: reason, LastFailure: failure}
}

func TestCrashLoopPrintsOnce(t *testing.T) {
	waits := func(reason string) *api.ServiceStatus {
		return &api.ServiceStatus{Name: "app", Want: 1, State: api.ServiceWaiting, Reason: reason}
	}
	p := &transcript{}
	p.lasts(1, web("waiting", "creating tasks", ""), waits("web.1 is starting"))
	for attempt := 1; attempt <= 8; attempt++ {
		failure := fmt.Sprintf("12:00:%02d no config; exited with code 3", attempt)
		backoff := fmt.Sprintf("%s; restarts after %d failures in a row", failure, attempt)
		p.lasts(2<<attempt, web("waiting", backoff, failure), waits("web.1 failed"))
		p.lasts(3, web("waiting", "is being prepared", failure), waits("web.1 is starting"))
		p.lasts(3, web("starting", "health check failed: connection refused", failure), waits("web.1 is starting"))
		p.lasts(1, web("waiting", "creating tasks", ""), waits("web.1 failed"))
	}
	require.Equal(t, []string{
		"web: waiting 0/1: creating tasks",
		"app: waiting 0/1: web.1 is starting",
		"web: restarting: 12:00:01 no config; exited with code 3 (repeats are not shown)",
		"app: waiting 0/1: web.1 failed",
	}, p.lines)
}

// After a crash, another failure, a long wait, progress and the result are still printed.
func TestNewsAfterACrash(t *testing.T) {
	p := &transcript{}
	p.lasts(5, web("waiting", "no config; restarts in a moment", "no config"))
	p.lasts(5, web("waiting", "out of memory; restarts in a moment", "out of memory"))
	p.lasts(60, web("waiting", "no node has enough memory", "out of memory"))
	up := &api.ServiceStatus{Name: "web", Want: 1, Ready: 1, State: "running", Converged: true}
	p.lasts(1, up)
	p.lasts(1, web("waiting", "", "no disk"))
	last := released(&api.StackStatus{Converged: true, Services: []*api.ServiceStatus{up}})
	p.lines = append(p.lines, p.next(last, p.now)...)
	require.Equal(t, []string{
		"web: restarting: no config (repeats are not shown)",
		"web: restarting: out of memory (repeats are not shown)",
		"web: waiting 0/1: no node has enough memory",
		"web: running 1/1",
		"web: restarting: no disk (repeats are not shown)",
		"web: running 1/1",
	}, p.lines)
}

func TestAServiceThatHasRestartedSaysAgainWhatItWaitsFor(t *testing.T) {
	watched := web(api.ServiceUpdating, "watching the new version", "")
	watched.Ready = 1
	p := &transcript{}
	p.lasts(5, watched)
	p.lasts(2, web("waiting", "killed; restarts in a moment", "killed"))
	p.lasts(60, watched)
	require.Equal(t, []string{
		"web: updating (0 of 1 replaced): watching the new version",
		"web: restarting: killed (repeats are not shown)",
		"web: updating (0 of 1 replaced): watching the new version",
	}, p.lines)
}

// The rollout, the restart and the rollback each report a failed task. A client may see any of these statuses.
func TestAFailedUpdatePrintsItsCauseOnce(t *testing.T) {
	const cause = "no config; exited with code 3"
	const failure = "web.1 failed: " + cause + "; more: orch logs s/web.1#2"
	const waits = "waiting for web.1 to become healthy"
	statuses := []*api.StackStatus{
		{Services: []*api.ServiceStatus{web("updating", "starting the rollout", "")}},
		{Services: []*api.ServiceStatus{web("updating", waits+": "+failure, "")}},
		{Services: []*api.ServiceStatus{web("updating", waits+": "+failure, cause)}},
		{
			Phase: api.PhaseRollback, Reason: "web: " + failure,
			Services: []*api.ServiceStatus{web("rolling back", "restoring the previous version", "")},
		},
	}
	for _, pause := range []time.Duration{0, time.Minute} {
		for seen := 2; seen < 1<<len(statuses); seen++ { // a bit for each status
			p := &transcript{}
			for i, s := range statuses {
				if seen&(1<<i) != 0 {
					p.lines, p.now = append(p.lines, p.next(released(s), p.now)...), p.now.Add(pause)
				}
			}
			text := strings.Join(p.lines, "\n")
			if seen == 0b11 && pause == 0 {
				continue // the second line is held back until the next status
			}
			require.Equal(t, 1, strings.Count(text, cause), "statuses %04b, %s apart:\n%s", seen, pause, text)
		}
	}
}
