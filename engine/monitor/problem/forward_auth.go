package problem

import (
	"fmt"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/verdict"
)

// examineForwardAuth adds the routes whose authentication service an operator has stopped. A service that was stopped
// on purpose only gets a note.
func (ev *Evidence) examineForwardAuth(add func(Finding)) {
	startCommands := ev.startCommands()
	isStopped := func(service string) bool { return startCommands[service] != "" }
	routes := ev.routesRunningFirst(isStopped)
	var specs []*api.RouteSpec
	for _, route := range routes {
		specs = append(specs, route.Spec)
	}
	for _, route := range routes {
		auth := route.Spec.ForwardAuth
		if auth == nil || isStopped(route.Service) {
			continue
		}
		// forward_auth names either a service of the same stack, or a URL that may lead to one of the routes.
		site := subject(KindService, route.Service)
		authService := spec.ServiceID(site.Stack, auth.Service)
		alternative := ""
		if i := spec.AuthRoute(auth, specs); i >= 0 {
			authService = routes[i].Service
			alternative = fmt.Sprintf("; if %s has moved out of the cluster, remove its route", specs[i].Host)
		}
		if isStopped(authService) {
			problem := fmt.Sprintf("its route %s admits nobody, because its forward_auth service %s is stopped",
				route.Spec.Host+spec.RoutePath(route.Spec), authService)
			advice := "run `" + startCommands[authService] + "`" + alternative
			add(site.finding(CodeAuthStopped, problem, advice).critical())
		}
	}
}

// routesRunningFirst returns the routes that lead to services. The routes of stopped services come last, because of two
// equal routes, the running one gets the requests.
func (ev *Evidence) routesRunningFirst(isStopped func(service string) bool) []*api.RouteStatus {
	var running, stopped []*api.RouteStatus
	for _, route := range ev.Routes {
		if route.Spec == nil || route.Redirect != "" {
			continue
		}
		if isStopped(route.Service) {
			stopped = append(stopped, route)
		} else {
			running = append(running, route)
		}
	}
	return append(running, stopped...)
}

// startCommands returns the commands that start the services which are stopped or scaled to 0, by service id.
func (ev *Evidence) startCommands() map[string]string {
	all := map[string]string{}
	for _, s := range ev.Stacks {
		for _, svc := range s.Services {
			if command := startCommand(s, svc); command != "" {
				all[spec.ServiceID(s.Stack, svc.Name)] = command
			}
		}
	}
	return all
}

// startCommand returns the command that starts a service if an operator has stopped it, or "". s and svc may be nil.
func startCommand(s *api.StackStatus, svc *api.ServiceStatus) string {
	hasNoReplicas := verdict.OfService(s, svc).Health.Cause.GetCode() == api.CauseNoReplicas
	switch {
	case s.GetStopped():
		return "orch stack start " + s.Stack
	case hasNoReplicas && svc.GetMode() == api.ModeReplicated:
		return "orch service scale " + spec.ServiceID(s.GetStack(), svc.Name) + "=1"
	}
	return ""
}
