package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"orch/internal/wake"
)

const settleFor, idleFor = 10 * time.Second, 20 * time.Second

// idle measures what the cluster's processes do while nothing changes, as the mean over all hosts.
func (m *meter) idle(ctx context.Context, t column) error {
	wake.Sleep(ctx, settleFor)
	cpuBefore, wakeupsBefore, errBefore := m.work()
	wake.Sleep(ctx, idleFor)
	cpu, wakeups, err := m.work()
	if err := errors.Join(errBefore, err, ctx.Err()); err != nil {
		return err
	}
	seconds := idleFor.Seconds() * float64(len(m.Hosts))
	t.note(idleCPU, fmt.Sprintf("%.2f %%", 100*(cpu-cpuBefore).Seconds()/seconds))
	t.note(idleWakeups, fmt.Sprintf("%.0f", float64(wakeups-wakeupsBefore)/seconds))
	return nil
}

// work returns the sums of Host.Work.
func (m *meter) work() (cpu time.Duration, wakeups int64, err error) {
	for _, h := range m.Hosts {
		c, w, failed := h.Work(m.processes()...)
		cpu += c
		wakeups += w
		err = errors.Join(err, failed)
	}
	return cpu, wakeups, err
}

// weigh measures memory. before is dockerd's before the cluster was formed.
func (m *meter) weigh(before uint64, t column) error {
	after, private, err := memory(m.world, m.processes()...)
	if err != nil {
		return err
	}
	t.note(rss, fmt.Sprintf("%d MiB", after>>20))
	t.note(rssPrivate, fmt.Sprintf("%d MiB", private>>20))
	dockerd, _, err := memory(m.world, "dockerd")
	t.note(rssDocker, fmt.Sprintf("%+d MiB (from %d)", (int64(dockerd)-int64(before))>>20, before>>20))
	return err
}

// memory returns the means over all hosts, with and without mapped files.
func memory(w *world, processes ...string) (all, private uint64, err error) {
	for _, h := range w.Hosts {
		own, mapped, failed := h.Memory(processes...)
		all += own + mapped
		private += own
		err = errors.Join(err, failed)
	}
	return all / uint64(len(w.Hosts)), private / uint64(len(w.Hosts)), err
}
