package phrase

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
)

// Why a move or a drain doesn't stop a task yet.
var (
	WouldStayDown = with3[string, string, string]("would_stay_down",
		"%s keeps running, because node %q could not start it again (%s)")
	ForcedMove = with3[string, string, *api.Phrase]("move_needs_force",
		"%[3]s; to stop it anyway, run `orch volume move %[1]s %[2]s --force`")
	MoveAwaitsPeers = with3[string, string, *api.Phrase]("move_awaits_peers",
		"%[3]s; if another replica needs node %[2]s, run `orch volume move %[1]s --cancel`; to stop the task anyway, "+
			"run `orch volume move %[1]s %[2]s --force`")
	StopsAfterClient = with1[string]("stops_after_client", "it stops after %s, which depends on it")
	NeverSpared      = with3[string, int, string]("never_spared",
		"waiting can't help, because service %[1]s has to keep %[2]s ready (min_available), and too few of its "+
			"replicas are on other nodes: deploy it with a lower min_available, or run `orch stack stop %[3]s`")

	keepsReady = with2[string, int]("keeps_ready", "service %s can't spare a replica, as min_available is %s")
	notReady   = with2[string, *api.Phrase]("others_not_ready", "%[2]s (not ready: %[1]s)")
)

// IsAboutStop reports whether a wait includes the reason why a drain can't stop a task yet.
func IsAboutStop(p *api.Phrase) bool {
	switch p.GetCode() {
	case StopsAfterClient("").Code, keepsReady("", 0).Code, NeverSpared("", 0, "").Code:
		return true
	}
	return slices.ContainsFunc(p.GetParts(), IsAboutStop)
}

// IsNeverSpared reports whether a wait says that a drain can't stop a task until an operator changes its service.
func IsNeverSpared(p *api.Phrase) bool {
	return p.GetCode() == NeverSpared("", 0, "").Code || slices.ContainsFunc(p.GetParts(), IsNeverSpared)
}

// TooFewReady returns that a service would have fewer than least ready slots without one more. out has the ids of
// those that aren't ready.
func TooFewReady(service string, least int, out []string) *api.Phrase {
	const maxNamed = 3
	if len(out) == 0 {
		return keepsReady(service, least)
	}
	if len(out) > maxNamed {
		out = append(out[:maxNamed:maxNamed], fmt.Sprintf("%d more", len(out)-maxNamed))
	}
	return notReady(strings.Join(out, ", "), keepsReady(service, least))
}
