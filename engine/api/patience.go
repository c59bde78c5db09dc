package api

import (
	"strings"
	"time"
)

// An agent's patience is how long it waits for the welcome to a session. It tells the engine in its TLS handshake, so
// that a crowded engine can queue the connection instead of refusing it, and never for longer than the agent waits.
const (
	// MinPatience applies in small clusters. Engines also assume it if an agent names none.
	MinPatience = 3 * time.Second
	// MaxPatience applies in the largest clusters.
	MaxPatience = LongestHeartbeat + patienceMargin

	patienceMargin = 2 * time.Second
)

// PatienceFor returns the patience of an agent whose last session had an interval of heartbeats. Both grow with the
// cluster, and so does the time that a new leader needs for the handshakes of all nodes.
func PatienceFor(heartbeat time.Duration) time.Duration {
	return min(max(heartbeat+patienceMargin, MinPatience), MaxPatience)
}

const patiencePrefix = "orch-patience-"

// PatienceProtocol returns the protocol that an agent offers by ALPN to name its patience. No engine selects it.
func PatienceProtocol(patience time.Duration) string { return patiencePrefix + patience.String() }

// PatienceOf returns the patience that a client names in its ALPN protocols. Anyone can send those, so the result is
// between MinPatience and MaxPatience.
func PatienceOf(protocols []string) time.Duration {
	for _, protocol := range protocols {
		text, isPatience := strings.CutPrefix(protocol, patiencePrefix)
		if !isPatience {
			continue
		}
		if patience, err := time.ParseDuration(text); err == nil {
			return min(max(patience, MinPatience), MaxPatience)
		}
	}
	return MinPatience
}
