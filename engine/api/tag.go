package api

import "time"

// DefaultTagCheckInterval is how often the leader checks each tag, unless an admin has set that.
const DefaultTagCheckInterval = 6 * time.Hour

// TagChecksEvery returns how often the leader checks each tag, or 0 if the checks are off. c may be nil.
func (c *Cluster) TagChecksEvery() time.Duration {
	if c.GetTagCheckInterval() == nil {
		return DefaultTagCheckInterval
	}
	return c.TagCheckInterval.AsDuration()
}
