package agent

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"orch/engine/api"
	"orch/internal/wake"
)

const (
	// factsInterval is the interval at which the runtimes and restic are asked whether they are usable.
	factsInterval = 10 * time.Second
	// minFactsPause is the shortest pause between two queries, while tasks can't reach their runtime.
	minFactsPause = 500 * time.Millisecond
	// firstFactsTimeout is how long the agent waits for the first answers.
	firstFactsTimeout = time.Second
)

const dockerRestart = "Docker has just stopped or started"

// pollRuntimes updates the facts of the runtimes until ctx ends. It closes known after the first update.
// A runtime that hangs delays nothing else.
func (a *Agent) pollRuntimes(ctx context.Context, known chan struct{}) {
	due := time.After(wake.Aligned(factsInterval))
	for isFirst := true; ; isFirst = false {
		now := a.worker.Facts(ctx)
		hadDocker := a.isUsable(api.RuntimeDocker)
		a.mu.Lock()
		a.runtimes = now
		a.mu.Unlock()
		if !isFirst && hadDocker != a.isUsable(api.RuntimeDocker) {
			a.plane.Disrupted(dockerRestart)
		}
		a.factsChanged.Set()
		if isFirst {
			close(known)
		}
		if !wake.Sleep(ctx, minFactsPause) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-a.docker.Interrupted():
			a.plane.Disrupted(dockerRestart)
		case <-a.worker.Doubts():
		case <-due:
			due = time.After(wake.Aligned(factsInterval))
			a.plane.Tend()
		}
	}
}

// pollRestic updates the version of restic until ctx ends. It closes known after the first update. It has its own loop,
// so that a restic that hangs delays no other facts.
func (a *Agent) pollRestic(ctx context.Context, known chan struct{}) {
	update := func() {
		old := a.restic.Version()
		a.restic.Update(ctx)
		if a.restic.Version() != old {
			a.factsChanged.Set()
		}
	}
	update()
	close(known)
	for wake.Sleep(ctx, wake.Aligned(factsInterval)) {
		update()
	}
}

// awaitFirst waits until all channels are closed or ctx ends, but at most for firstFactsTimeout: a program that hangs
// must not delay the session.
func awaitFirst(ctx context.Context, answers ...chan struct{}) {
	ctx, cancel := context.WithTimeout(ctx, firstFactsTimeout)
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
		responds := f.Error == "" || f.Unwritable // with a disk that takes no writes, it can still list its volumes
		return f.Name == name && responds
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
			a.factsChanged.Set() // last: these facts let the engine continue the CA's rotation
		}
	}
}

// facts returns the current facts of this node for the engine.
func (a *Agent) facts() *api.NodeFacts {
	host, _ := os.Hostname()
	a.mu.Lock()
	runtimes := a.runtimes
	symptoms := a.symptoms
	shortages := a.shortages
	limits := a.limits
	a.mu.Unlock()
	f := &api.NodeFacts{
		Hostname: host, Os: runtime.GOOS, Arch: runtime.GOARCH, CpusMilli: int64(cpus()) * 1000,
		Version: a.cfg.Version, Runtimes: runtimes, Pid: int32(os.Getpid()),
		CommandSet: api.CommandSet, Restic: a.restic.Version(), Symptoms: symptoms,
		FilledFolders: a.volumes.FilledFolders(), Shortages: shortages, Limits: limits,
	}
	f.Executable, _ = executable() // it is only displayed, so it may be empty
	f.ExecutableMissing = isMissing(f.Executable)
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

// executable returns the path from which orch was started. The kernel's answer would follow the file if it is renamed,
// as when an operator keeps the old version beside a new one.
var executable = sync.OnceValues(os.Executable)

// isMissing reports whether a path is known, and it is certain that it has no file.
func isMissing(path string) bool {
	_, err := os.Stat(path)
	return path != "" && errors.Is(err, os.ErrNotExist)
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
