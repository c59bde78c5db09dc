package traefik

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/spec"
)

// Traefik applies middlewares in the order of their list. A route has a fixed order: CORS preflight requests, the
// rate limit, the password, forward_auth, and only then changes to the request's path and headers.

// authServer is what a forwardAuth middleware asks.
type authServer struct {
	spec    *api.ForwardAuth
	service *Service // nil: it is outside the project
}

// isSame reports whether a route with a asks the same server as one with other, and trusts the same headers.
func (a *authServer) isSame(other *authServer) bool {
	return a != nil && proto.Equal(a.spec, other.spec)
}

// forwardAuth reads pkg/middlewares/auth/forward.go's address and authResponseHeaders. Routes never trust a client's
// X-Forwarded headers, whatever trustForwardHeader says, and pass all of the server's cookies on.
func (im *Project) forwardAuth(c *candidate, d *definition, options *setting) {
	a := &authServer{spec: &api.ForwardAuth{
		CopyHeaders: commaList(im.fixedValue(options.get("authresponseheaders"))),
		Timeout:     durationpb.New(time.Second), // it only has to be valid for the check below, and isn't printed
	}}
	if why := im.locate(a, options.get("address")); why != "" {
		c.refuseGuard("the address of its middleware %s %s", d.name, why)
		return
	}
	isChanged := slices.ContainsFunc(c.requestHeaders, func(h Label) bool {
		isSetAnyway := c.isTLS && h.Name == "X-Forwarded-Proto" && h.Value == "https"
		return !isSetAnyway
	})
	_, problem := spec.ForwardAuthProblem(a.spec)
	switch {
	case problem != "":
		c.refuseGuard("its middleware %s can't become a forward_auth (%s)", d.name, problem)
	case c.authServer != nil && !c.authServer.isSame(a):
		c.refuseGuard("it has two forwardAuth middlewares, whereas a route has one")
	case c.hasStripped || isChanged:
		c.refuseGuard("its middleware %s checks requests after their path or headers were changed, whereas a route's "+
			"forward_auth checks them as the client sent them", d.name)
	}
	c.authServer = a
}

// locate finds the server at an address. If routes can't reach it, locate returns the end of a sentence that says so.
func (im *Project) locate(a *authServer, address *setting) (why string) {
	if _, known := im.Resolve(address.text()); !known {
		return "has a variable without a value"
	}
	u, err := url.Parse(im.fixedValue(address))
	if err != nil || u.Hostname() == "" || u.User != nil {
		return "isn't a URL without a password"
	}
	host := strings.ToLower(u.Hostname())
	port, _ := strconv.ParseUint(cmp.Or(u.Port(), "80"), 10, 16)
	all := im.servicesNamed(host)
	switch {
	case len(all) > 1:
		return "may mean several services"
	case len(all) == 1:
		s := all[0]
		if u.Scheme != "http" || !s.IsReachable || s.Proxy != nil {
			return "isn't the plain HTTP port of a service that always runs on the project's networks"
		}
		a.service = s
		a.spec.Service = s.As
		a.spec.Port = uint32(port)
		a.spec.Path = u.RequestURI()
	case isLocalHost(host):
		return fmt.Sprintf("names %s, which isn't a service of the project", host)
	default:
		a.spec.Url = u.String()
	}
	return ""
}

// servicesNamed returns the services that Docker's DNS knows by a name.
func (im *Project) servicesNamed(host string) (found []*Service) {
	isHost := func(name string) bool { return strings.EqualFold(im.current(name), host) }
	for _, s := range im.Services {
		if slices.ContainsFunc(s.Names, isHost) {
			found = append(found, s)
		}
	}
	return found
}

// isLocalHost reports whether a name or address only has its meaning in Traefik's container, like a loopback address or
// the name of another project's container.
func isLocalHost(host string) bool {
	if strings.HasSuffix(host, ".docker.internal") || strings.HasSuffix(host, ".localhost") {
		return true
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return !ip.IsGlobalUnicast()
	}
	return !strings.Contains(host, ".")
}

// checkCopies refuses a candidate that changes a header which it also copies from its authentication server.
func (c *candidate) checkCopies() {
	if c.authServer == nil {
		return
	}
	for _, h := range c.requestHeaders {
		if slices.ContainsFunc(c.authServer.spec.CopyHeaders, h.isHeader) {
			c.refuseGuard("it both sets the header %s and copies it from its forwardAuth server", h.Name)
		}
	}
}

func (a *authServer) call() Value {
	if a == nil {
		return nil
	}
	call := fn("forward_auth").with("url", a.spec.Url)
	if a.service != nil {
		call = fn("forward_auth", a.spec.Service, a.spec.Path).with("port", int(a.spec.Port))
	}
	return call.withIf(len(a.spec.CopyHeaders) > 0, "copy_headers", a.spec.CopyHeaders)
}
