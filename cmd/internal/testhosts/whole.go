package testhosts

import (
	"fmt"
	"maps"
	"slices"

	"orch/engine/api"
)

// Ask decodes what a command of orch prints on a host with -o json.
type Ask func(h *Host, to any, args ...string) error

type engine struct{ Name, State, Reason string }

// Leader returns the index of the host whose engine leads, as the first host sees it.
func (s *Set) Leader(ask Ask) (int, error) {
	var info struct{ Engines []engine }
	if err := ask(s.Hosts[0], &info, "cluster", "info"); err != nil {
		return 0, err
	}
	for _, e := range info.Engines {
		i := slices.IndexFunc(s.Hosts, func(h *Host) bool { return h.Name == e.Name })
		if e.State == api.EngineLeader && i >= 0 {
			return i, nil
		}
	}
	return 0, fmt.Errorf("none of %v leads", info.Engines)
}

// CheckWhole returns an error unless each host sees one leader and all others as voters, and each of witnesses sees
// the nodes of all hosts up.
func (s *Set) CheckWhole(ask Ask, witnesses ...*Host) error {
	for _, h := range s.Hosts {
		var info struct{ Engines []engine }
		if err := ask(h, &info, "cluster", "info"); err != nil {
			return fmt.Errorf("%s doesn't answer: %w", h.Name, err)
		}
		states := map[string]int{}
		for _, e := range info.Engines {
			states[e.State]++
		}
		if !maps.Equal(states, map[string]int{api.EngineLeader: 1, api.EngineVoter: len(s.Hosts) - 1}) {
			return fmt.Errorf("%s sees the engines %v", h.Name, info.Engines)
		}
	}
	type node struct{ Name, Status string }
	for _, h := range witnesses {
		var nodes []node
		if err := ask(h, &nodes, "node", "ls"); err != nil {
			return fmt.Errorf("%s doesn't answer: %w", h.Name, err)
		}
		isDown := func(n node) bool { return n.Status != api.NodeUp }
		if len(nodes) != len(s.Hosts) || slices.ContainsFunc(nodes, isDown) {
			return fmt.Errorf("%s sees the nodes %v", h.Name, nodes)
		}
	}
	return nil
}
