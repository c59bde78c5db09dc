package api

import "time"

// StartOf returns when a step of the history begins.
func (r *GetHistoryResponse) StartOf(step uint32) time.Time {
	return r.From.AsTime().Add(time.Duration(step) * r.Step.AsDuration())
}
