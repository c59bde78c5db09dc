// Legacy: the engines of 0.1.0 (2a761d3) can't elect a leader once their certificates have expired.

package bootstrap

import (
	"time"
)

// acceptsExpired is the command set of the first engines that elect a leader although their certificates have expired.
const acceptsExpired = 12

// isLockedOut reports whether a host runs an earlier engine with an expired certificate, which is as good as stopped.
func (s *HostState) isLockedOut() bool {
	until := s.Facts.Status.GetCertificateUntil()
	return until != nil && until.AsTime().Before(time.Now().Add(s.Facts.Skew)) && s.Facts.CommandSet < acceptsExpired
}
