package session

import (
	"errors"
	"math/rand/v2"
	"slices"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
)

// next returns the address of the engine to connect to: the leader if it is known, else each engine in turn.
func (s *keeper) next() string {
	s.isReferred = s.leader != ""
	s.current = s.leader
	s.leader = "" // a hint is only followed once
	if s.isReferred {
		return s.current
	}
	if len(s.untried) == 0 {
		s.untried = s.Engines()
	}
	if len(s.untried) > 0 {
		s.current = s.untried[0]
		s.untried = s.untried[1:]
	}
	return s.current
}

// othersFirst returns the engines in the order in which to try them after a session with one has ended. That one has
// probably failed, and the others share the work of naming its successor.
func othersFirst(engines []string, lost string) []string {
	all := slices.DeleteFunc(slices.Clone(engines), func(e string) bool { return e == lost })
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	if len(all) < len(engines) {
		all = append(all, lost)
	}
	return all
}

// noteRefusal reads the leader's address and the reason of a refusal from an engine's error.
func (s *keeper) noteRefusal(err error) {
	var refused *connect.Error
	if !errors.As(err, &refused) {
		return
	}
	if leader := refused.Meta().Get(api.LeaderHeader); leader != s.current {
		s.leader = leader
	}
	if reason := apiconnect.ReasonOf(err); reason != "" && s.Refused != nil {
		s.Refused(reason)
	}
}
