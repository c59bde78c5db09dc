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
	done := make(chan struct{})
	timer := time.AfterFunc(explainAfter, func() {
		defer close(done)
		if !strings.Contains(target, "#") {
			fmt.Fprintf(w, "orch: still waiting for %s, which may be waking; to use a task that isn't ready, "+
				"give its full name from `orch ps`\n", target)
		}
	})
	return func() {
		if !timer.Stop() {
			<-done
		}
	}
}
