package api

import "time"

const (
	// LongestHeartbeat is the interval of heartbeats in the largest clusters.
	LongestHeartbeat = 10 * time.Second
	// PingAfter is the silence after which the connection of a session is pinged. Heartbeats prevent that.
	PingAfter = LongestHeartbeat * 3 / 2
)
