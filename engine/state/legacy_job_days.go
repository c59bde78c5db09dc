// Legacy: schedules from before 0.1.0 (5521930) keep the days on which they ran.

package state

import (
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec/cron"
)

// The command set followsCron changed how the days of some schedules are read; see cron.Schedule.WithEarlierDays. An
// upgrade must not move a job to other days, so affected jobs are marked and keep the earlier reading.

// keepsEarlierDays is the command set since which a cluster that comes from before followsCron keeps the days of its
// schedules. A cluster that has run followsCron already follows cron's days, and keeps those.
const keepsEarlierDays = 12

// markEarlierDays marks the jobs whose days a switch between two command sets would change. The mark is the Unix epoch
// as ScheduleChangedAt, so it delays no run, and the next change of the schedule removes it.
func (w *writer) markEarlierDays(from, to uint32) {
	if from >= followsCron || to < keepsEarlierDays {
		return
	}
	for _, job := range w.Services() {
		text := job.Spec.GetJob().GetSchedule()
		if s, err := cron.Parse(text, job.Id); err == nil && s != s.WithEarlierDays(text) {
			job = shallowService(job)
			job.ScheduleChangedAt = &timestamppb.Timestamp{}
			w.put(serviceTable, job)
		}
	}
}

// ScheduleOf returns the schedule of a job, with the days that it had when it was deployed.
func ScheduleOf(job *api.Service) (cron.Schedule, error) {
	text := job.Spec.GetJob().GetSchedule()
	s, err := cron.Parse(text, job.Id)
	if at := job.ScheduleChangedAt; err == nil && at != nil && at.Seconds == 0 { // the mark of markEarlierDays
		s = s.WithEarlierDays(text)
	}
	return s, err
}
