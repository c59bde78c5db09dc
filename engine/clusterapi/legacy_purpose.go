package clusterapi

import (
	"strings"

	"orch/engine/api"
)

// Engines of 0.2.0 and earlier don't set OpenTunnelRequest.brief_purpose.

// briefPurposeOf returns what the audit log says about a tunnel. For an older engine, it cuts the full purpose.
func briefPurposeOf(m *api.OpenTunnelRequest) string {
	if m.BriefPurpose != "" {
		return m.BriefPurpose
	}
	name, arguments, _ := strings.Cut(m.Purpose, " ")
	if arguments == "" || name == "port" || name == "a" { // "port 80" and "a shell" aren't commands
		return m.Purpose
	}
	return name + " ..."
}
