package load

import (
	"math"
	"time"

	"orch/engine/api"
)

// Sample is a value for the interval that ends at a time. The samples of a history are evenly spaced, oldest first.
type Sample struct {
	At    time.Time
	Value float64
}

// TaskHistory returns the CPUs (0.5 is half of one) and the bytes of memory that the wanted tasks used on average
// during the last hour. Only tasks that still run have a history, so their sum would grow with each replacement.
func TaskHistory(r *api.GetUsageResponse, isWanted func(taskID string) bool) (cpus, memory []Sample) {
	return taskHistories(r, isWanted).samples()
}

// TaskMemoryPeaks returns the most bytes of memory that any wanted task used, at the times of TaskHistory.
func TaskMemoryPeaks(r *api.GetUsageResponse, isWanted func(taskID string) bool) []Sample {
	u := taskHistories(r, isWanted)
	a := newAxis(u.spans)
	peaks := a.samples()
	for i := range peaks {
		peaks[i].Value = math.NaN()
	}
	for k, s := range u.spans {
		for j, bytes := range u.histories[k].Memory[:s.length] {
			i, isOnAxis := a.index(s, s.length-1-j)
			if !isOnAxis {
				continue
			}
			if math.IsNaN(peaks[i].Value) || float64(bytes) > peaks[i].Value {
				peaks[i].Value = float64(bytes)
			}
		}
	}
	return peaks
}

func taskHistories(r *api.GetUsageResponse, isWanted func(taskID string) bool) *usageMean {
	mean := &usageMean{}
	corrections := clockCorrections(r)
	for name, n := range r.GetNodes() {
		for _, t := range n.GetTasks() {
			if isWanted(t.TaskId) {
				mean.add(t.History, corrections[name])
			}
		}
	}
	return mean
}

// NodeHistory returns the CPUs (0.5 is half of one) and the bytes of memory that a node used during the last hour.
func NodeHistory(r *api.GetUsageResponse, nodeName string) (cpus, memory []Sample) {
	var mean usageMean
	mean.add(r.GetNodes()[nodeName].GetHistory(), clockCorrections(r)[nodeName])
	return mean.samples()
}

// usageMean averages histories of CPU and memory.
type usageMean struct {
	histories []*api.UsageHistory
	spans     []span // one for each history
}

func (u *usageMean) add(h *api.UsageHistory, correction time.Duration) {
	if n := min(len(h.GetCpus()), len(h.GetMemory())); n > 0 {
		u.histories = append(u.histories, h)
		u.spans = append(u.spans, span{h.Until.AsTime().Add(correction), h.Interval.AsDuration(), n})
	}
}

func (u *usageMean) samples() (cpus, memory []Sample) {
	a := newAxis(u.spans)
	cpus, memory = a.samples(), a.samples()
	counts := make([]float64, a.length)
	for k, h := range u.histories {
		s := u.spans[k]
		for j := range s.length {
			if i, ok := a.index(s, s.length-1-j); ok {
				cpus[i].Value += float64(h.Cpus[j])
				memory[i].Value += float64(h.Memory[j])
				counts[i]++
			}
		}
	}
	for i, n := range counts {
		if n == 0 {
			n = math.NaN() // an interval without data is a gap, not a load of zero
		}
		cpus[i].Value /= n
		memory[i].Value /= n
	}
	return cpus, memory
}
