package e2e

import (
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"orch/cmd/internal/testhosts"
)

// Doctor checks the rule for `orch doctor` in a test of a fault: while a service can't serve or the cluster
// can't write, it exits with code 1 and names the cause, and once the cluster has healed it exits with code 0.
type Doctor struct {
	T *testing.T
	// Command returns a command of orch on a host that isn't affected by the fault.
	Command func(args ...string) *Cmd
}

// Doctor returns the doctor on a host.
func (w *World) Doctor(h *testhosts.Host) Doctor {
	return Doctor{w.T, func(args ...string) *Cmd { return w.Command(h, args...) }}
}

// Finds waits until the doctor exits with code 1 and prints all causes.
func (d Doctor) Finds(causes ...string) {
	d.T.Helper()
	d.await("find "+strings.Join(causes, " and "), func(out string, err error) bool {
		exit := new(exec.ExitError)
		return errors.As(err, &exit) && exit.ExitCode() == 1 &&
			!slices.ContainsFunc(causes, func(cause string) bool { return !strings.Contains(out, cause) })
	})
}

// Healed waits until the doctor exits with code 0. Replicas may share one node if the others came back too late, and
// orch takes minutes to spread them by itself, so it follows the advice to rebalance.
func (d Doctor) Healed() {
	d.T.Helper()
	d.await("find the cluster healed", func(out string, err error) bool {
		if strings.Contains(out, "`orch rebalance ") {
			_ = d.Command("rebalance").Run() // if it fails, the doctor repeats its advice
		}
		return err == nil
	})
}

func (d Doctor) await(what string, is func(out string, err error) bool) {
	d.T.Helper()
	var out []byte
	var err error
	if !Becomes(Awaited, func() bool {
		out, err = d.Command("doctor").CombinedOutput()
		return is(string(out), err)
	}) {
		d.T.Fatalf("orch doctor doesn't %s: %v\n%s", what, err, out)
	}
}
