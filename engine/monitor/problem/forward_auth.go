package problem

import (
	"fmt"

	"orch/engine/api"
	"orch/engine/spec"
)

// examineForwardAuth adds the routes whose authentication service an operator has stopped, which has no finding itself.
func (p *Evidence) examineForwardAuth(add func(Finding)) {
	starts := p.startCommands()
	var specs []*api.RouteSpec
	var services []string
	for _, isStopped := range []bool{false, true} { // of two equal routes, the running one serves
		for _, r := range p.Routes {
			if r.Spec != nil && r.Redirect == "" && (starts[r.Service] != "") == isStopped {
				specs, services = append(specs, r.Spec), append(services, r.Service)
			}
		}
	}
	for i, r := range specs {
		if r.ForwardAuth == nil || starts[services[i]] != "" {
			continue
		}
		site, otherwise := subject(KindService, services[i]), ""
		asked := spec.ServiceID(site.Stack, r.ForwardAuth.Service)
		if to := spec.AuthRoute(r.ForwardAuth, specs); to >= 0 {
			asked = services[to]
			otherwise = fmt.Sprintf("; if %s has moved out of the cluster, remove its route", specs[to].Host)
		}
		if start := starts[asked]; start != "" {
			problem := fmt.Sprintf("its route %s admits nobody, because its forward_auth service %s is stopped",
				r.Host+spec.RoutePath(r), asked)
			add(site.finding(CodeAuthStopped, problem, "run `"+start+"`"+otherwise).criticalIf(true))
		}
	}
}

// startCommands returns the commands that start the services which are stopped or scaled to 0, by service id.
func (p *Evidence) startCommands() map[string]string {
	all := map[string]string{}
	for _, s := range p.Stacks {
		for _, svc := range s.Services {
			switch id := spec.ServiceID(s.Stack, svc.Name); {
			case s.Stopped:
				all[id] = "orch stack start " + s.Stack
			case svc.Mode == api.ModeReplicated && svc.Converged && svc.Want == 0 &&
				(svc.Autoscale == nil || svc.Pinned):
				all[id] = "orch service scale " + id + "=1"
			}
		}
	}
	return all
}
