package draft

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
	"orch/internal/bytesize"
)

// Limits of Linux, in bytes and without the NUL that ends a string.
const (
	// maxVariable limits an argument, and an environment variable with its name: MAX_ARG_STRLEN with pages of 4 KiB.
	maxVariable = 128<<10 - 1
	// maxExec limits all arguments and variables together: a quarter of the usual stack of 8 MiB. Another stack size
	// gives from ARG_MAX to maxExecAnyStack (bprm_stack_limits in fs/exec.c).
	maxExec         = 2 << 20
	maxExecAnyStack = 6 << 20
	// execOverhead is what each string adds: its NUL and its pointer.
	execOverhead = 1 + 8

	maxPath     = 4095 // PATH_MAX
	maxFileName = 255  // NAME_MAX
	maxHostname = 64   // HOST_NAME_MAX
)

// Limits of Docker (verifyPlatformContainerResources in moby's daemon/daemon_unix.go).
const (
	minMemory    = 6 << 20 // bytes, of a limit and of a reservation
	minCPUsMilli = 10      // of a limit
)

// checkService checks what Linux and Docker would refuse when they start a task of svc, or a command in one.
func (m *meter) checkService(svc *api.ServiceSpec) {
	noun := "service"
	if svc.Mode == api.ModeJob {
		noun = "job"
	}
	main := programMeter{meter: m, svc: svc, task: svc.Task, origin: svc.Origin}
	main.prefix = fmt.Sprintf("%s %q: ", noun, svc.Name)
	main.check(svc.Alerts)
	for _, side := range svc.Task.Sidecars {
		prefix := fmt.Sprintf("%ssidecar %q: ", main.prefix, side.Name)
		origin := cmp.Or(side.Origin, svc.Origin)
		sidecar := programMeter{meter: m, svc: svc, task: side.Task, origin: origin, prefix: prefix}
		sidecar.check(nil)
	}
}

// programMeter measures the main program of a service's tasks, or a sidecar.
type programMeter struct {
	*meter
	svc    *api.ServiceSpec
	task   *api.TaskSpec
	origin string
	prefix string // starts messages, as in `service "web": `

	isVerbatim bool // its arguments are measured without filling in placeholders; see limits_command.go
}

// check adds the program's excesses to the meter. The commands of alerts are measured with the main program's
// environment, so a sidecar passes none.
func (p programMeter) check(alerts []*api.AlertSpec) {
	t := p.task
	envSize := p.checkEnv()
	p.checkArguments(p.origin, "its command", slices.Concat(t.Entrypoint, t.Command), envSize)
	if envSize > p.execLimit() {
		envSize = 0 // the environment alone is too large, which the command has reported already
	}
	p.checkArguments(cmp.Or(t.Health.GetOrigin(), p.origin), "its health check", t.Health.GetCommand(), envSize)
	p.checkArguments(cmp.Or(t.Liveness.GetOrigin(), p.origin), "its liveness check", t.Liveness.GetCommand(), envSize)
	for _, r := range t.Roles {
		origin := cmp.Or(r.Check.GetOrigin(), p.origin)
		p.checkArguments(origin, fmt.Sprintf("role %q", r.Name), r.Check.GetCommand(), envSize)
	}
	for _, a := range alerts {
		p.checkArguments(cmp.Or(a.Origin, p.origin), fmt.Sprintf("alert %q", a.Name), a.Check.GetCommand(), envSize)
	}
	p.atMost(p.origin, p.prefix+"its hostname", p.filledSize(p.svc, t.Hostname), maxHostname, "shorten it")
	p.checkPath(p.origin, "its workdir", t.Workdir)
	for _, mount := range t.Mounts {
		origin := cmp.Or(mount.Origin, p.origin)
		p.checkPath(origin, "the target of a mount", mount.Target)
		if mount.Type == api.MountBind {
			p.checkPath(origin, "the source of a mount", mount.Source)
		}
	}
	for _, ref := range slices.Concat(t.Secrets, t.Configs) {
		p.checkPath(p.origin, "the path of "+ref.Name, ref.Path)
	}
	if t.Runtime == api.RuntimeDocker {
		p.checkResources()
	}
}

const intoFile = "Linux can't start such a program; pass the data in a file, with config() or secret()"

// checkEnv checks each variable, and returns the size of all that are not too large.
func (p programMeter) checkEnv() (total int64) {
	for _, name := range slices.Sorted(maps.Keys(p.task.Env)) {
		size := int64(len(name)+1) + p.filledSize(p.svc, p.task.Env[name])
		if size > maxVariable {
			subject := fmt.Sprintf("%sthe environment variable %.63s", p.prefix, name)
			p.atMost(p.origin, subject, size, maxVariable, intoFile)
		} else {
			total += size + execOverhead
		}
	}
	return total
}

// checkArguments checks each argument of a command, and all of them together with an environment of envSize bytes.
func (p programMeter) checkArguments(origin, what string, args []string, envSize int64) {
	total := envSize
	for i, arg := range args {
		size := int64(len(arg))
		if !p.isVerbatim {
			size = p.filledSize(p.svc, arg)
		}
		if size > maxVariable {
			p.atMost(origin, fmt.Sprintf("%sargument %d of %s", p.prefix, i, what), size, maxVariable, intoFile)
		} else {
			total += size + execOverhead
		}
	}
	if limit := p.execLimit(); total > limit {
		p.atMost(origin, p.prefix+what+", together with the environment,", total, limit, intoFile)
	}
}

// execLimit returns the maximum size of all arguments and variables, which depends on the size of the stack.
func (p programMeter) execLimit() int64 {
	// This is the process's call stack, as in `ulimit -s`. The value is SOFT or SOFT:HARD, in bytes.
	soft, _, _ := strings.Cut(p.task.Ulimits["stack"], ":")
	if soft == "" {
		return maxExec
	}
	stack, err := strconv.ParseInt(soft, 10, 64)
	if err != nil || stack < 0 { // unlimited
		return maxExecAnyStack
	}
	return max(maxVariable+1, min(stack/4, maxExecAnyStack))
}

func (p programMeter) checkPath(origin, what, path string) {
	// A short path is within both limits, unless placeholders make it longer.
	if len(path) <= maxFileName && !api.PerTask(path) {
		return
	}
	what = fmt.Sprintf("%s (%.30s...)", what, path)
	p.atMost(origin, p.prefix+what, p.filledSize(p.svc, path), maxPath, "shorten it")
	var longest int64
	for name := range strings.SplitSeq(path, "/") {
		longest = max(longest, p.filledSize(p.svc, name))
	}
	p.atMost(origin, p.prefix+"a name in "+what, longest, maxFileName, "shorten it")
}

// checkResources reports the resources that are below Docker's minimums. The shortfall is the size of the excess.
func (p programMeter) checkResources() {
	r := p.task.Resources
	origin := cmp.Or(r.GetOrigin(), p.origin)
	memory := func(field string, size int64) {
		if size > 0 && size < minMemory {
			p.add(origin, p.prefix+field, minMemory-size,
				`is %s, less than Docker's minimum of %s: raise it, with a unit as in "64Mi", or leave it out`,
				bytesize.Format(size), bytesize.Format(int64(minMemory)))
		}
	}
	memory("memory", r.GetMemory())
	memory("memory_limit", r.GetMemoryLimit())
	if n := r.GetCpusLimitMilli(); n > 0 && n < minCPUsMilli {
		p.add(origin, p.prefix+"cpus_limit", minCPUsMilli-n,
			"is %g, less than Docker's minimum of %g: raise it, or leave it out", float64(n)/1000, minCPUsMilli/1000.0)
	}
}

// cpuWarnings returns a warning for each container whose cpus_limit is more than any node has, as Docker refuses it. It
// is no error, since a larger node may join. programs comes from spec.Programs, which lists sidecars as services.
func cpuWarnings(nodes []*api.Node, programs *api.StackSpec) (warnings []string) {
	var most int64
	for _, n := range nodes {
		most = max(most, n.GetFacts().GetCpusMilli())
	}
	for _, svc := range programs.Services {
		n := svc.Task.GetResources().GetCpusLimitMilli()
		if svc.Task.GetRuntime() == api.RuntimeDocker && most > 0 && n > most {
			warnings = append(warnings, fmt.Sprintf("service %q: cpus_limit is %g, but no node has more than %g CPUs, "+
				"and Docker refuses a limit above its host's: lower it", svc.Name, float64(n)/1000, float64(most)/1000))
		}
	}
	return warnings
}
