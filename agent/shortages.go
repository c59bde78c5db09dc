package agent

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/forecast"
	"orch/agent/space"
	"orch/agent/task"
	"orch/agent/worker"
	"orch/engine/api"
	"orch/internal/atomicfile"
)

// review is the state in which the node looks for shortages. That reads weeks of history, so it isn't done for every
// sample.
type review struct {
	at    time.Time
	disks []space.Disk
	tasks []string // ids of those that run, sorted
}

// isDueAfter reports whether anything has changed enough since the last review. ended is the interval of the history
// that has just ended, if any.
func (r review) isDueAfter(last review, ended *api.HostPoint, hasShortages bool) bool {
	switch {
	case !r.at.Truncate(time.Hour).Equal(last.at.Truncate(time.Hour)):
		return true
	case !slices.EqualFunc(r.disks, last.disks, isEquallyFull):
		return true
	case ended != nil && (hasShortages || forecast.IsMemoryShort(ended)):
		return true
	case hasShortages && !slices.Equal(r.tasks, last.tasks):
		return true // the one that is named may have been restarted
	default:
		return !slices.EqualFunc(r.disks, last.disks, hasSimilarUse)
	}
}

func isEquallyFull(a, b space.Disk) bool {
	isFull := func(d space.Disk) bool { return d.Free < api.FullDiskBytes }
	hasSameSpace := a.IsNearlyFull() == b.IsNearlyFull() && isFull(a) == isFull(b)
	return a.Path == b.Path && hasSameSpace && a.LacksInodes() == b.LacksInodes()
}

// hasSimilarUse reports whether two states of a disk differ by less than a hundredth of it.
func hasSimilarUse(a, b space.Disk) bool {
	isNear := func(x, y, total uint64) bool { return max(x, y)-min(x, y) <= total/100 }
	aBytes, aFiles := a.OfTasks()
	bBytes, bFiles := b.OfTasks() // these follow the disk's own figures, once the tasks have been measured
	hasSimilarBytes := isNear(a.Free, b.Free, a.Size) && isNear(aBytes, bBytes, a.Size)
	hasSimilarFiles := isNear(a.InodesUsed, b.InodesUsed, a.Inodes) && isNear(aFiles, bFiles, a.Inodes)
	return hasSimilarBytes && (hasSimilarFiles || a.Inodes == 0)
}

// reviewShortages updates the shortages in the node's facts, if that is due.
func (a *Agent) reviewShortages(
	ctx context.Context, r *recording, now review, ended *api.HostPoint, started []worker.StartedTask,
) {
	a.mu.Lock()
	reported := a.shortages
	a.mu.Unlock()
	// An agent that has just started hasn't found all tasks and their disks yet, so it would end their shortages, or
	// blame others for them.
	isSettling := time.Since(r.began) < settleTime
	if isSettling || !now.isDueAfter(r.lastReview, ended, len(reported) > 0) {
		return
	}
	r.lastReview = now
	ev := &forecast.Evidence{Now: now.at, Reported: reported, Limits: a.memoryLimits(started)}
	for _, d := range now.disks {
		point := a.diskPoint(d)
		for _, c := range d.Consumers {
			c = proto.CloneOf(c) // the history may have the original
			c.TaskEnded = c.Kind != api.ConsumerVolume && !slices.Contains(now.tasks, task.MainID(c.Name))
			point.Consumers = append(point.Consumers, c)
		}
		ev.Disks = append(ev.Disks, forecast.Disk{
			DiskPoint: point, IsNearlyFull: d.IsNearlyFull(), LacksInodes: d.LacksInodes(), HasImages: d.HasImages,
		})
	}
	a.addHistory(ctx, ev, started)
	if found := ev.Shortages(); ctx.Err() == nil && forecast.IsOutdated(reported, found) {
		a.setShortages(found)
	}
}

// settleTime is how long an agent may take to adopt its tasks and locate their disks.
const settleTime = 25 * time.Second

// addHistory adds the history of the host and of some tasks' services. If that can't be read, it adds an empty one, so
// that a full disk is still reported.
func (a *Agent) addHistory(ctx context.Context, ev *forecast.Evidence, started []worker.StartedTask) {
	hourly := queryUntil(ev.Now, time.Hour, forecast.HourlySteps)
	hourly.Stacks = map[string]*timestamppb.Timestamp{}
	for _, t := range started {
		hourly.Stacks[t.Stack] = timestamppb.New(time.Unix(0, t.StackCreated))
		hourly.Services = append(hourly.Services, t.ServiceID())
	}
	read := func(q *api.HistoryQuery) *api.NodeHistory {
		h, err := a.history.Read(ctx, q)
		if err != nil {
			a.cfg.Logger.Warn("cannot forecast what this host will need", "error", err)
			return &api.NodeHistory{}
		}
		return h
	}
	ev.Hourly = read(hourly)
	ev.Recent = read(queryUntil(ev.Now, api.HistoryInterval, forecast.RecentSteps)).Host
}

// queryUntil returns a query whose last step contains a time.
func queryUntil(t time.Time, step time.Duration, steps int) *api.HistoryQuery {
	from := t.Truncate(step).Add(-time.Duration(steps-1) * step)
	return &api.HistoryQuery{From: timestamppb.New(from), Step: durationpb.New(step), Steps: uint32(steps)}
}

// memoryLimits returns forecast.Evidence.Limits.
func (a *Agent) memoryLimits(started []worker.StartedTask) map[string]uint64 {
	limits := map[string]uint64{}
	running := a.worker.Processes() // it has no entries for sidecars
	for _, t := range started {
		// A task's figures include its sidecars, which have limits of their own.
		limit := t.Spec.GetResources().GetMemoryLimit()
		isComparable := limit > 0 && len(t.Spec.Sidecars) == 0 && !t.Console
		if isComparable && running[t.ID] != nil && time.Since(a.worker.StartedAt(t.ID)) >= forecast.LeakAge {
			limits[t.ServiceID()] = uint64(limit)
		}
	}
	return limits
}

// The shortages are also in a file, so that a restart neither ends them nor has them announced again.
func (a *Agent) shortagesFile() string { return filepath.Join(a.cfg.HistoryDir, "shortages") }

func (a *Agent) loadShortages() []*api.Shortage {
	content, _ := os.ReadFile(a.shortagesFile()) // without the file, they are found again
	saved := &api.NodeFacts{}
	if proto.Unmarshal(content, saved) != nil {
		return nil
	}
	return saved.Shortages
}

func (a *Agent) setShortages(found []*api.Shortage) {
	a.mu.Lock()
	a.shortages = found
	a.mu.Unlock()
	a.factsChanged.Set()
	content, _ := proto.Marshal(&api.NodeFacts{Shortages: found})
	if err := atomicfile.WriteCache(a.shortagesFile(), content, 0o600); err != nil {
		a.cfg.Logger.Debug("cannot save the shortages", "error", err) // the disk may be the one that is full
		_ = os.Remove(a.shortagesFile())                              // older ones would come back after a restart
	}
}
