package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"orch/cmd/e2e"
)

//orch:covers engine/control/status/job_overdue.go

const overduePlaybook = `stack("cron", jobs = [job("sync", runtime = "process", schedule = "* * * * *",
    stop_grace = "1s", command = ["sh", "-c", "test ! -e %s || exec sleep 3000"])])
`

// TestOverdueJob: the doctor finds a scheduled run that hangs, and its advice lets the schedule continue.
func TestOverdueJob(t *testing.T) {
	t.Parallel()
	w, h := newSingleNode(t)
	hang := filepath.Join(w.Dir, "hang")
	path := filepath.Join(w.Dir, "cron.star")
	e2e.Must(t, os.WriteFile(path, fmt.Appendf(nil, overduePlaybook, hang), 0o644))
	w.Orch(h, "run", path)
	for range 2 { // a scheduled run may be in the way
		w.Eventually("the job runs", func() bool { return w.Command(h, "job", "run", "cron/sync").Run() == nil })
	}
	e2e.Must(t, os.WriteFile(hang, nil, 0o644))
	_ = w.Command(h, "job", "run", "cron/sync", "--detach").Run() // or else a scheduled run hangs
	w.Doctor(h).Finds("scheduled runs are skipped", "`orch job cancel cron/sync`")
	e2e.Must(t, os.Remove(hang))
	w.Orch(h, "job", "cancel", "cron/sync")
	w.Doctor(h).Healed()
}
