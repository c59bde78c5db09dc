package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"orch/engine/wake"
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
		cpu, wakeups, err = cpu+c, wakeups+w, errors.Join(err, failed)
	}
	return cpu, wakeups, err
}

// weigh measures memory. before is dockerd's before the cluster was formed.
func (m *meter) weigh(before uint64, t column) error {
	after, err := memory(m.world, m.processes()...)
	if err != nil {
		return err
	}
	t.note(rss, fmt.Sprintf("%d MiB", after>>20))
	dockerd, err := memory(m.world, "dockerd")
	t.note(rssDocker, fmt.Sprintf("%+d MiB (from %d)", (int64(dockerd)-int64(before))>>20, before>>20))
	return err
}

// memory returns the mean over all hosts.
func memory(w *world, processes ...string) (sum uint64, err error) {
	for _, h := range w.Hosts {
		n, err := h.Memory(processes...)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum / uint64(len(w.Hosts)), nil
}
