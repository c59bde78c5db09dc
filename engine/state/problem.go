package state

import (
	"slices"

	"orch/engine/api"
)

// KeepsProblems is the command set since which the state has problems, and when the availability of a node changed.
const KeepsProblems = 13

// Problems returns the problems that have become events, sorted by id. Some may have ended.
func (v View) Problems() []*api.Problem { return list[*api.Problem](v, problemTable, "") }

// NodesWithSymptoms returns the nodes that have reported a symptom of a service, given by id.
func (v View) NodesWithSymptoms(service string) []*api.Node {
	return find[*api.Node](v, nodesBySymptom, service)
}

func servicesWithSymptoms(n *api.Node) (ids []string) {
	for _, s := range n.Facts.GetSymptoms() {
		ids = append(ids, s.Service)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// changeProblems stores problems. Events are derived from the changes of rows, so a problem that ends is first stored
// as ended, and only deleted by the next command.
func (w *writer) changeProblems(c *api.ChangeProblems) error {
	for _, p := range w.Problems() {
		if p.Ended {
			w.delete(problemTable, p)
		}
	}
	for _, p := range c.GetProblems() {
		if p.GetId() == "" {
			return refuse(Invalid, "a problem needs an id")
		}
		w.put(problemTable, p)
	}
	return nil
}
