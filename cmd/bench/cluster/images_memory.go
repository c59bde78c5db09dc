package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"orch/cmd/internal/testhosts"
	"orch/internal/bytesize"
)

// largePush pushes an image of one large layer, and runs it on one node. An engine and its agent are one process.
func largePush(ctx context.Context, l *laptop, size int64, f *figures) error {
	const name, goal = "orch-bench/large:1", "at most 64 MiB"
	if err := l.importImage(ctx, name, size); err != nil {
		return err
	}
	term, err := raftTerm(ctx, l.cluster)
	if err != nil {
		return err
	}
	daemons, err := resetPeaks(l.cluster.Hosts)
	if err != nil {
		return err
	}
	flags := []string{"--set", "image=" + name, "--set", "stack=large", "--set", "single=true"}
	build := func() error {
		_, err := l.orch(ctx, "build", flags...)
		return err
	}
	started := time.Now()
	pushing, err := peakOf(ctx, []*testhosts.Host{l.host}, "orch", 100*time.Millisecond, build)
	took := time.Since(started)
	if err != nil {
		return err
	}
	afterPush, err := daemons.growth()
	if err != nil {
		return err
	}
	idle, err := peakOf(ctx, []*testhosts.Host{l.host}, "orch", time.Millisecond, build)
	if err != nil {
		return err
	}
	started = time.Now()
	if _, err := l.orch(ctx, "run", flags...); err != nil {
		return err
	}
	loaded := time.Since(started)
	afterLoad, err := daemons.growth()
	if err != nil {
		return err
	}
	lastTerm, err := raftTerm(ctx, l.cluster)
	if err != nil {
		return err
	}
	f.add(fmt.Sprintf("elections during a push of %.3g GB", float64(size)/gigabyte), fmt.Sprint(lastTerm-term),
		fmt.Sprintf("saved and pushed in %s; running %s later", short(took), short(loaded)), "0")
	f.add("growth of the CLI's memory", bytesize.Format(pushing-min(idle, pushing)),
		bytesize.Format(idle)+" with nothing to push", goal)
	f.add("growth of an engine's memory", bytesize.Format(afterPush), "the largest of three", goal)
	f.add("the same with its agent, until a task runs", bytesize.Format(afterLoad), "the largest of three", goal)
	return nil
}

// raftTerm returns the leader's term, which each election increases.
func raftTerm(ctx context.Context, o *orch) (int, error) {
	metrics, err := o.run(ctx, o.Hosts[0], "", "metrics")
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(metrics) {
		if fields := strings.Fields(line); strings.HasPrefix(line, "orch_engine_raft_term") {
			return strconv.Atoi(fields[len(fields)-1])
		}
	}
	return 0, errors.New("the metrics lack orch_engine_raft_term")
}

// baselines are the resident memory of processes, by their ids.
type baselines map[int]uint64

// resetPeaks makes the kernel forget the peak memory of the hosts' daemons; see proc_pid_clear_refs(5).
func resetPeaks(hosts []*testhosts.Host) (baselines, error) {
	b := baselines{}
	for _, h := range hosts {
		pids, err := h.Processes("orch")
		if err != nil || len(pids) == 0 {
			return nil, errors.Join(err, fmt.Errorf("orch doesn't run on %s", h.Name))
		}
		for _, pid := range pids {
			if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0); err != nil {
				return nil, err
			}
			if b[pid], err = peakMemory(pid); err != nil {
				return nil, err
			}
		}
	}
	return b, nil
}

// growth returns the most by which a process has exceeded its baseline.
func (b baselines) growth() (most uint64, err error) {
	for pid, baseline := range b {
		peak, err := peakMemory(pid)
		if err != nil {
			return 0, err
		}
		most = max(most, peak-min(baseline, peak))
	}
	return most, nil
}

func peakMemory(pid int) (uint64, error) {
	status, err := testhosts.Status(pid)
	return status.VmHWM, err
}
