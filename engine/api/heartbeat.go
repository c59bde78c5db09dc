package api

import "time"

const (
	// LongestHeartbeat is the interval of heartbeats in the largest clusters.
	LongestHeartbeat = 10 * time.Second
	// PingAfter is the silence after which the connection of a session is pinged. Heartbeats prevent that.
	PingAfter = LongestHeartbeat * 3 / 2
)

// SessionProtocol marks the connections of sessions, so that engines can let them wait. Agents offer it by ALPN, and no
// engine selects it.
const SessionProtocol = "orch-session"
