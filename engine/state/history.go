package state

import (
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// ReplaysHistories is the command set since which restores can replay a history and pause services.
const ReplaysHistories = 14

// HistoryOf returns the history of a volume, given by its id, or nil if its stack has none for it.
func (v View) HistoryOf(volume string) *spec.History {
	stack, name, _ := strings.Cut(volume, "/")
	return v.findHistory(stack, func(h spec.History) bool { return h.Of == name })
}

// HistoryIn returns the history that a volume holds, or nil if it is an ordinary volume.
func (v View) HistoryIn(volume string) *spec.History {
	stack, name, _ := strings.Cut(volume, "/")
	return v.findHistory(stack, func(h spec.History) bool { return h.Volume == name })
}

func (v View) writesHistory(svc *api.Service) bool {
	return v.findHistory(svc.Stack, func(h spec.History) bool { return h.Service == svc.Name }) != nil
}

func (v View) findHistory(stack string, matches func(spec.History) bool) *spec.History {
	for _, h := range spec.Histories(v.ReleaseInForce(stack).GetSpec()) {
		if matches(h) {
			return &h
		}
	}
	return nil
}
