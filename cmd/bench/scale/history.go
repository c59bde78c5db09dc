package scale

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"orch/internal/bytesize"
)

// history measures `orch stats --since 30d` for a number of services, each of which has a history on every node.
func (c *cluster) history(services int) error {
	e := c.engines[0]
	c.join()
	c.deploy(e, shape{Nodes: c.Nodes, Services: services, Replicas: 1}.request())
	c.check(c.operator(e, "bench"))
	_, baseline := c.commandCost("stack", "ls")
	for _, output := range []string{"table", "json"} {
		before := call[uint64](c, e.process, "PeakMemory", true)
		took, cli := c.commandCost("stats", "--since", "30d", "-o", output)
		peak := call[uint64](c, e.process, "PeakMemory", false)
		if c.ctx.Err() == nil {
			fmt.Fprintf(c.Out, "30 days of %d services on %d nodes, as %s: %s; engine %s (%s before); "+
				"CLI %s (orch stack ls: %s)\n", services, c.Nodes, output, seconds(took),
				bytesize.Format(peak), bytesize.Format(before), bytesize.Format(cli), bytesize.Format(baseline))
		}
	}
	return c.close()
}

// commandCost returns the time and the peak resident memory of a command. It fails if the command names a simulated
// node as missing. The engine's own node has no agent, so that one always is.
func (c *cluster) commandCost(args ...string) (took time.Duration, peak int64) {
	cmd := exec.CommandContext(c.ctx, c.Orch, args...)
	var errs strings.Builder
	cmd.Stderr = &errs
	began := time.Now()
	if err := cmd.Run(); err != nil || strings.Contains(errs.String(), "node-") {
		c.check(fmt.Errorf("orch %s: %v: %s", strings.Join(args, " "), err, errs.String()))
		return 0, 0
	}
	return time.Since(began), int64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss) << 10
}

// PeakMemory returns the most bytes that the process has had resident since the last reset. A reset first returns free
// memory to the kernel.
func (c *Child) PeakMemory(reset bool, peak *uint64) error {
	if reset {
		debug.FreeOSMemory()
		if err := os.WriteFile("/proc/self/clear_refs", []byte("5"), 0); err != nil { // see proc_pid_clear_refs(5)
			return err
		}
	}
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return err
	}
	_, rest, found := strings.Cut(string(status), "VmHWM:")
	if !found {
		return errors.New("the kernel doesn't report the peak of resident memory")
	}
	_, err = fmt.Sscan(rest, peak)
	*peak <<= 10
	return err
}
