package task

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"orch/engine/api"
	"orch/internal/span"
)

const (
	// defaultStopGrace is the same as in `docker stop`.
	defaultStopGrace = 10 * time.Second
	// killedCode is the exit code after SIGKILL.
	killedCode = 128 + 9
)

// StopGrace returns how long a task may take to exit after its stop signal.
func StopGrace(spec *api.TaskSpec) time.Duration {
	if spec.GetStopGrace() == nil {
		return defaultStopGrace
	}
	return spec.StopGrace.AsDuration()
}

// ExplainKill returns the message for an ended task that had to be killed after its grace period, or else "".
// stopBegan is when the task was first told to stop.
func ExplainKill(spec *api.TaskSpec, stopBegan time.Time, o Observed) string {
	if o.Error != "" {
		return "" // the runtime knows another cause, such as a lack of memory
	}
	if o.ExitCode != killedCode && !o.OutlastedGrace {
		return ""
	}
	grace := StopGrace(spec)
	// Docker only records the exit code, which a program may also choose itself. The time tells the two apart.
	if o.EndedAt.Sub(stopBegan) < grace {
		return ""
	}
	signal := signalName(cmp.Or(o.StopSignal, spec.GetStopSignal(), "SIGTERM"))
	if grace == 0 || signal == "SIGKILL" {
		return "" // its playbook asks for an immediate kill
	}
	return fmt.Sprintf("killed after %s because it ignored %s or was too slow to exit: "+
		"handle that signal, set another stop_signal, or raise stop_grace", span.Format(grace), signal)
}

// signalName returns the usual name of a signal that is written like "SIGINT", "int" or "2".
func signalName(text string) string {
	if _, err := strconv.Atoi(text); err == nil {
		return "signal " + text
	}
	return "SIG" + strings.TrimPrefix(strings.ToUpper(text), "SIG")
}
