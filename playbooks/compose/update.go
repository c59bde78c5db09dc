package compose

import (
	"cmp"
	"slices"
)

// updateOrder stops a service's task before its successor starts, as Compose does, unless the file chooses an order or
// the service has clients that would notice the gap. Two schedulers or bots would do their work twice.
func (im *importer) updateOrder(s *service) {
	update, _ := s.args["update"].(*call)
	update = cmp.Or(update, fn("rollout"))
	check, _ := s.args["health"].(*call)
	switch {
	case s.job, s.host != "", len(s.lists["ports"])+len(s.lists["routes"]) > 0:
	case check != nil && check.fn != "health.none":
	case slices.ContainsFunc(update.parts, func(p part) bool { return p.name == "order" }):
	case im.defersStack(s.path, ""):
	case im.options.Module: // with_ may add a port or a route
		s.args["update"] = update.with("order", text("start-first-if-serving"))
	default:
		s.args["update"] = update.with("order", text("stop-first"))
	}
}
