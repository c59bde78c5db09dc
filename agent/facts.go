package agent

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"orch/engine/api"
	"orch/internal/wake"
)

const (
	// askEvery is the interval at which the runtimes and restic are asked whether they are usable.
	askEvery = 10 * time.Second
	// askAgain is the shortest pause between two queries, while tasks can't reach their runtime.
	askAgain = 500 * time.Millisecond
	// askWithin is how long the agent waits for the first answers.
	askWithin = time.Second
)

const dockerRestart = "Docker has just stopped or started"

// askRuntimes updates the facts of the runtimes until ctx ends. It closes known after the first update.
// A runtime that hangs delays nothing else.
func (a *Agent) askRuntimes(ctx context.Context, known chan struct{}) {
	tick := time.NewTicker(askEvery)
	defer tick.Stop()
	for {
		now := a.worker.Facts(ctx)
		hadDocker := a.isUsable(api.RuntimeDocker)
		a.mu.Lock()
		a.runtimes = now
		a.mu.Unlock()
		if known == nil && hadDocker != a.isUsable(api.RuntimeDocker) {
			a.plane.Disrupted(dockerRestart)
		}
		a.stale.Set()
		if known != nil {
			close(known)
			known = nil
		}
		if !wake.Sleep(ctx, askAgain) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-a.docker.Interrupted():
			a.plane.Disrupted(dockerRestart)
		case <-a.worker.Doubts():
		case <-tick.C:
			a.plane.Tend()
		}
	}
}

// askRestic updates the version of restic until ctx ends. It closes known after the first update. It has its own loop,
// so that a restic that hangs delays no other facts.
func (a *Agent) askRestic(ctx context.Context, known chan struct{}) {
	update := func() {
		old := a.restic.Version()
		if a.restic.Update(ctx); a.restic.Version() != old {
			a.stale.Set()
		}
	}
	update()
	close(known)
	for wake.Sleep(ctx, wake.Aligned(askEvery)) {
		update()
	}
}

// awaitFirst waits until all channels are closed or ctx ends, but at most for askWithin: a program that hangs must not
// delay the session.
func awaitFirst(ctx context.Context, answers ...chan struct{}) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	for _, known := range answers {
		select {
		case <-known:
		case <-ctx.Done():
		}
	}
}

// isUsable reports whether a runtime has answered the latest query. Processes always work.
func (a *Agent) isUsable(name string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return name == api.RuntimeProcess || slices.ContainsFunc(a.runtimes, func(f *api.RuntimeFacts) bool {
		return f.Name == name && (f.Error == "" || f.Unwritable)
	})
}

// renewCredentials passes new credentials to the data plane until ctx ends.
func (a *Agent) renewCredentials(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.cfg.Trusts:
			a.plane.Admit()
			a.stale.Set() // last: these facts let the engine continue the CA's rotation
		}
	}
}

// facts returns the current facts of this node for the engine.
func (a *Agent) facts() *api.NodeFacts {
	host, _ := os.Hostname()
	a.mu.Lock()
	runtimes, symptoms := a.runtimes, a.symptoms
	a.mu.Unlock()
	f := &api.NodeFacts{
		Hostname: host, Os: runtime.GOOS, Arch: runtime.GOARCH, CpusMilli: int64(cpus()) * 1000,
		Version: a.cfg.Version, Runtimes: runtimes, Pid: int32(os.Getpid()),
		CommandSet: api.CommandSet, Restic: a.restic.Version(), Symptoms: symptoms,
	}
	f.Executable, _ = os.Executable() // for people
	f.Gpus = gpus()
	a.plane.Describe(f)
	if a.cfg.Trust != nil {
		a.cfg.Trust(f)
	}
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) == nil {
		f.Memory = int64(info.Totalram) * int64(info.Unit)
	}
	return f
}

// cpus returns how many CPUs the agent may use now. A virtual machine can get more while it runs, which
// runtime.NumCPU doesn't notice.
func cpus() int {
	var set unix.CPUSet
	if unix.SchedGetaffinity(os.Getpid(), &set) != nil {
		return runtime.NumCPU()
	}
	return set.Count()
}

// gpus returns how many GPUs Docker can give to containers, or nil if that isn't known: some hosts have them without a
// device for each.
func gpus() *uint32 {
	all, _ := filepath.Glob("/dev/nvidia[0-9]*")
	for _, other := range []string{"/dev/dxg", "/dev/nvhost-ctrl", "/dev/nvgpu"} { // WSL, Jetson
		if _, err := os.Stat(other); err == nil && len(all) == 0 {
			return nil
		}
	}
	return new(uint32(len(all)))
}
