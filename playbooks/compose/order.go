package compose

import (
	"orch/engine/api"
	"orch/engine/spec"
)

// stopWritersFirst changes the order start-first to stop-first for the services that write to data. `docker compose`
// ignores the order and never runs two versions at once, so a file that has it doesn't say that its data can be shared.
func (im *importer) stopWritersFirst() {
	for _, s := range im.services {
		for _, name := range []string{"update", "rollback"} {
			policy, _ := s.args[name].(*call)
			if !s.isWriter || policy == nil {
				continue
			}
			i := indexOfArgument(policy.parts, "order")
			if i >= 0 && im.valueOfNode(policy.parts[i].value) == api.OrderStartFirst {
				policy.parts[i].value = text(api.OrderStopFirst)
			}
		}
	}
}

// forbidsOverlap reports whether an old and a new task must not have a mount at the same time.
func (im *importer) forbidsOverlap(m mounted) bool {
	// Compose files often mount their code without :ro, so there the order counts. But an import, or a project made
	// from flags, results in an ordinary playbook, which has no such exception.
	if m.isProject && im.options.Deploy && !im.project.Swarm {
		return false
	}
	return spec.IsExclusive(&api.Mount{Type: string(m.kind), Source: m.value, ReadOnly: m.readOnly})
}
