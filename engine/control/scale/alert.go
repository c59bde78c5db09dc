package scale

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// alertAfter is how long a policy has to fail before its alert is raised.
const alertAfter = 10 * time.Second

// alertChange returns how a wish changes the alert of the policy, or nil. It also tracks since when the policy has been
// failing, so Decide calls it for every wish.
func (s *Scaler) alertChange(sit Situation, w Wish, now time.Time) *api.SetAlert {
	if !w.Failed {
		s.failingSince = time.Time{}
	} else if s.failingSince.IsZero() {
		s.failingSince = now
	}
	switch {
	case sit.HasAlert && !w.Failed:
		why := "it is not failing"
		// A policy that wasn't asked has the zero Wish, which hasn't failed either.
		if !sit.AsksPolicy() {
			why = "the service has no tasks or no policy"
		}
		return &api.SetAlert{ServiceId: sit.Service, Alert: &api.Alert{Name: api.PolicyAlert, Reason: why}, Ended: true}
	case !sit.HasAlert && w.Failed && now.Sub(s.failingSince) >= alertAfter:
		return &api.SetAlert{ServiceId: sit.Service, Alert: &api.Alert{
			Name: api.PolicyAlert, Since: timestamppb.New(s.failingSince), Reason: w.Reason,
		}}
	}
	return nil
}
