package inside

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// explainAfter is how long a tunnel may take to open before the operator is told why.
const explainAfter = 10 * time.Second

// explainWait says how to skip the wait for a ready task, unless stop is called soon or the target is a task.
func explainWait(w io.Writer, target string) (stop func()) {
	if strings.Contains(target, "#") {
		return func() {}
	}
	return sayStillWaiting(w,
		target+", which may be waking; to use a task that isn't ready, give its full name from `orch ps`")
}

// explainConsoleWait is explainWait for a console of a service.
func explainConsoleWait(w io.Writer, service string) (stop func()) {
	return sayStillWaiting(w, "a console of "+service+", whose dependencies may be waking")
}

func sayStillWaiting(w io.Writer, what string) (stop func()) {
	done := make(chan struct{})
	timer := time.AfterFunc(explainAfter, func() {
		defer close(done)
		fmt.Fprintln(w, "orch: still waiting for", what)
	})
	return func() {
		if !timer.Stop() {
			<-done
		}
	}
}
