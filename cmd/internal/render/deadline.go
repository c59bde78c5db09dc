package render

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// Deadline returns when a stack expires, or "" if it never does. It is in UTC, since it is often read elsewhere.
func Deadline(t *timestamppb.Timestamp) string {
	if t == nil {
		return ""
	}
	return t.AsTime().Format("2006-01-02 15:04 UTC")
}

// plannedDeadline describes the deadline that a stack would get now and its consequences, or is "" without a ttl.
func plannedDeadline(s *api.StackSpec, now time.Time) string {
	if s.GetTtl() == nil {
		return ""
	}
	ttl := s.Ttl.AsDuration()
	text := fmt.Sprintf("The stack expires %s after its newest release: at %s if it is deployed now.",
		span.Format(ttl), Deadline(timestamppb.New(now.Add(ttl))))
	if slices.ContainsFunc(s.Volumes, func(v *api.VolumeSpec) bool { return !v.External }) {
		text += fmt.Sprintf("\nIts own volumes, their backups and its generated secrets are deleted %s after it "+
			"expires or is removed.", span.Format(state.TrashFor))
	}
	return text
}
