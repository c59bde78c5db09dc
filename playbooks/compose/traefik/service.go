package traefik

import "strings"

// harmlessServiceOptions only tune the load balancer (pkg/config/dynamic/http_config.go).
const harmlessServiceOptions = `loadbalancer.sticky loadbalancer.healthcheck loadbalancer.passivehealthcheck
	loadbalancer.passhostheader loadbalancer.responseforwarding loadbalancer.strategy loadbalancer.server.weight`

// applyService sets the router's target, and carries over the options of its service in Traefik.
func (im *Project) applyService(c *candidate) {
	if c.router.container == nil {
		return // checkRouter has refused it, as it comes from a file
	}
	target, options := im.findService(c)
	c.target = target
	if target.Proxy != nil || target.IsJob {
		c.refuse("%s doesn't become a service that can have routes; move the labels to one that does", target.Name)
	}
	c.cookie = options.get("loadbalancer.sticky.cookie")
	im.applyTransport(c, options.get("loadbalancer"))
	for key, s := range options.leaves {
		switch {
		case key == "loadbalancer.server.port":
			c.port = s.value
		case key == "middlewares":
			im.applyMiddlewares(c, s, "docker", nil)
		case key == "loadbalancer.server.scheme", key == "loadbalancer.serverstransport":
			continue // applyTransport has read them
		case key == "loadbalancer.sticky.cookie", isAmong(key, stickyOptions):
			continue // sticky reads them if the candidate is chosen
		case isAmong(key, harmlessServiceOptions):
			c.note("%s of Traefik is left out: requests are balanced without it", key)
		default:
			c.refuseGuard("routes have nothing like the option %s of its service", key)
		}
	}
}

// findService returns the container that gets a router's requests, and the options of Traefik's service, if labels
// define one (BuildRouterConfiguration in pkg/provider/configuration.go). If it refuses the candidate, it returns the
// router's own container.
func (im *Project) findService(c *candidate) (target *Service, options *setting) {
	container := c.router.container
	ownServices := container.settings.get("http.services").all()
	reference := im.fixedValue(c.router.get("service"))
	if reference == "" && len(ownServices) > 1 {
		c.refuse("it doesn't say which of Traefik's services it uses; add its label service")
		return container, nil
	}
	if reference == "" && len(ownServices) == 1 {
		return container, ownServices[0]
	}
	name, provider, _ := strings.Cut(reference, "@")
	if provider == "" || provider == "docker" || provider == "swarm" {
		for _, s := range ownServices {
			if s.name == name {
				return container, s
			}
		}
		if other := c.proxy.lookup("http.services", reference, "docker"); other != nil {
			return other.container, other.setting
		}
		// Traefik gives a container that defines no service an implicit one, named SERVICE-PROJECT.
		isImplicit := reference == "" || im.StackName(name) == im.StackName(container.Name+"-"+im.Name)
		if len(ownServices) == 0 && isImplicit {
			return container, nil
		}
	}
	c.hasUnknownGuards = true // such as noop@internal, which keeps requests from other routers
	c.refuse("no labels in the project define its service %s; add the route in a playbook", reference)
	return container, nil
}
