package compose

// chooseUpdateOrder stops a service's task before its successor starts, as Compose does, unless the file chooses an
// order or the service has clients that would notice the gap. Two schedulers or bots would do their work twice.
func (im *importer) chooseUpdateOrder(s *service) {
	if s.isJob || s.isSidecar() {
		return // neither has rollouts of its own
	}
	check, _ := s.args["health"].(*call)
	hasCheck := check != nil && check.fn != "health.none"
	if len(s.lists["ports"]) > 0 || len(s.lists["routes"]) > 0 || hasCheck {
		return // these are the signs that it has clients
	}
	if update, ok := s.args["update"].(*call); ok && indexOfArgument(update.parts, "order") >= 0 {
		return
	}
	im.steps.setStopFirst(s)
}

func (im *importer) setStopFirst(s *service) {
	update, ok := s.args["update"].(*call)
	if !ok {
		update = fn("rollout")
	}
	order := text("stop-first")
	if im.options.Module { // the playbook that calls compose() may still add a port or a route
		order = "start-first-if-serving"
	}
	s.args["update"] = update.with("order", order)
}
