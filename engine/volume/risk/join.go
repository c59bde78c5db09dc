package risk

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/operation"
	"orch/internal/prose"
	"orch/internal/shellwords"
)

// Advice returns sentences on the site of a stack that needs the most nodes, or nil if none needs more than one. They
// only say how to join its data if that can be done: constraints may keep it apart on purpose.
func Advice(v state.View, stack string) []string {
	var worst site
	for _, s := range sitesOf(v, stack) {
		if len(s.nodes()) > len(worst.nodes()) {
			worst = s
		}
	}
	nodes := worst.nodes()
	if len(nodes) < 2 {
		return nil
	}
	advice := []string{fmt.Sprintf("%s needs %s: it is down if any one of them is.", worst.name, prose.List(nodes))}
	if worst.hasDataOnDownNode(v) {
		return advice // its replicas may be apart on purpose, and will protect it again once they are back
	}
	anchor := worst.anchor()
	moves := worst.movesTo(v, stack, anchor.node)
	if moves == nil {
		return advice
	}
	// The moves come first, because a release whose `near` would separate a task from its data is refused.
	advice = append(advice, fmt.Sprintf("To depend on %s alone, run %s.", anchor.node.Name, prose.List(moves)))
	var followers []string
	for _, p := range worst.pins {
		if canRunNear(v, p, anchor) {
			followers = append(followers, p.svc.Name)
		}
	}
	if len(followers) > 0 {
		advice = append(advice, fmt.Sprintf(
			"Then add `near = %s` to %s in the playbook, so that the data stays together.",
			valueOf(anchor.svc), prose.List(followers)))
	}
	return advice
}

func (s site) hasDataOnDownNode(v state.View) bool {
	isOnDownNode := func(row *api.Volume) bool { return v.Node(row.NodeId).GetStatus() != api.NodeUp }
	return slices.ContainsFunc(s.pins, func(p *pin) bool {
		return slices.ContainsFunc(rowsUsedBy(v, p.svc), isOnDownNode)
	})
}

// anchor returns the pin that the others should join. That is a database from the library, which has no argument
// `near`, or else the last service that the site needs.
func (s site) anchor() *pin {
	for _, p := range s.pins {
		if isFromLibrary(p.svc) {
			return p
		}
	}
	return s.pins[len(s.pins)-1]
}

// movesTo returns the commands that bring all data of a site to a node, or nil if its stack alone can't do that.
func (s site) movesTo(v state.View, stack string, node *api.Node) (commands []string) {
	var moved []*api.Volume
	for _, p := range s.pins {
		if p.node.Id == node.Id {
			continue
		}
		if len(p.rows) == 0 || p.svc.Stack != stack {
			return nil
		}
		for _, row := range p.rows {
			if slices.Contains(moved, row) {
				continue
			}
			target, rows := operation.SuggestMove(v, row, node.Id)
			if target == nil {
				return nil
			}
			moved = append(moved, rows...)
			commands = append(commands, "`"+moveCommand(v, row, node)+"`")
		}
	}
	return commands
}

func moveCommand(v state.View, row *api.Volume, to *api.Node) string {
	command := "orch volume move " + shellwords.Quote(row.Id) + " " + to.Name
	if copies := slices.DeleteFunc(v.Copies(row.Id), (*api.Volume).InTrash); len(copies) > 1 {
		command += " --node " + row.NodeName
	}
	return command
}

// canRunNear reports whether a playbook can give a service the argument `near`, without any other change.
func canRunNear(v state.View, p, anchor *pin) bool {
	own := p.svc.Spec
	switch {
	case p == anchor, p.svc.Stack != anchor.svc.Stack:
		return false // `near` names another service of the same stack
	case isFromLibrary(p.svc), spec.HasComposeSemantics(own):
		return false // neither has that argument
	case hasOwnPlacement(own):
		return false // `near` would contradict it
	case !hasOneReplica(anchor.svc.Spec):
		return false // unless it sets `replicas`, the service would take over the anchor's count
	case len(anchor.rows) == 0:
		return false // the anchor has no data to stay with
	}
	makesCycle := slices.Contains(v.AllNeeds(anchor.svc), p.svc)
	return !makesCycle
}

func hasOwnPlacement(s *api.ServiceSpec) bool {
	return s.Mode != api.ModeReplicated || s.Placement.GetNear() != "" || len(s.Placement.GetSpread()) > 0
}

func hasOneReplica(s *api.ServiceSpec) bool {
	return s.Mode == api.ModeReplicated && s.Replicas == 1 && s.Autoscale == nil
}

// valueOf returns how a playbook refers to a service, if it has named the variable after it.
func valueOf(svc *api.Service) string {
	variable := strings.ReplaceAll(svc.Name, "-", "_")
	if isFromLibrary(svc) {
		return variable + ".service"
	}
	return variable
}

// isFromLibrary reports whether a service runs the scripts of postgres() or mariadb().
func isFromLibrary(svc *api.Service) bool {
	task := svc.Spec.GetTask()
	isScript := func(word string) bool { return strings.HasPrefix(word, "/opt/orch/") }
	return slices.ContainsFunc(slices.Concat(task.GetEntrypoint(), task.GetCommand()), isScript)
}
