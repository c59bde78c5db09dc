package event

import (
	"slices"
	"strings"

	"orch/engine/api"
)

// sameBackupFailure returns what the event of a failed backup follows, or nil. If a target is unreachable, the backups
// of all volumes fail in the same way, and one message is enough. history has the earlier events, oldest first.
func sameBackupFailure(e *api.Event, history []*api.Event) (follows *api.Event) {
	if e.Type != "backup.failed" || e.Volume == "" {
		return nil
	}
	// The message has the target and the reason, which may name the volume's repository.
	cause := func(e *api.Event) string { return strings.ReplaceAll(e.Message, api.RepositoryPath(e.Volume), "") }
	for _, other := range slices.Backward(history) {
		if e.Time.AsTime().Sub(other.Time.AsTime()) > repeatedWithin {
			break
		}
		isOfOtherVolume := other.Volume != "" && other.Volume != e.Volume
		if other.Type != e.Type || !isOfOtherVolume || cause(other) != cause(e) {
			continue
		}
		follows = &api.Event{Type: other.Type, Stack: other.Stack}
		if other.Stack == e.Stack {
			break // the stack's own webhooks have heard of it too
		}
	}
	return follows
}
