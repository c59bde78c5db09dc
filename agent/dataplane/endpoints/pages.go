package endpoints

import (
	"bytes"
	"encoding/json"
	"path"

	"orch/agent/dataplane/rules"
	"orch/engine/api"
)

// errorPages returns the error pages of a service's route, or nil.
func errorPages(s *api.EndpointService, r *api.RouteSpec) (all map[string]*api.ErrorPage) {
	for key, name := range r.ErrorPages {
		if content, known := s.Configs[name]; known {
			if all == nil {
				all = map[string]*api.ErrorPage{}
			}
			all[key] = &api.ErrorPage{ContentType: pageType(name, content), Content: content}
		}
	}
	return all
}

// pageType returns the content type of a page: by the extension of its config's name, or else by its content.
func pageType(name string, content []byte) string {
	const html, data = "text/html; charset=utf-8", "application/json"
	switch ext := path.Ext(name); {
	case ext == ".html", ext == ".htm":
		return html
	case ext == ".json":
		return data
	case ext == ".txt":
		return rules.PlainText
	case bytes.HasPrefix(bytes.TrimLeft(content, "\ufeff \t\r\n"), []byte("<")):
		return html
	case json.Valid(content):
		return data
	}
	return rules.PlainText
}

// maintenanceOf returns what the proxy needs of a host name's maintenance, or nil.
func (t *table) maintenanceOf(host string) *api.Maintenance {
	for _, m := range t.routing.Maintenance {
		if m.Host == host {
			return &api.Maintenance{Allow: m.Allow, Message: m.Message}
		}
	}
	return nil
}

// scheme is how the URLs of one of the two ports for routes start.
type scheme string

const (
	schemeHTTP  scheme = "http://"
	schemeHTTPS scheme = "https://"
)

// schemePorts are the ports of a scheme.
type schemePorts struct {
	node     uint32 // on which nodes listen
	public   uint32 // to which clients connect; 0: it isn't set
	standard uint32 // which URLs leave out
}

func (t *table) portsOf(s scheme) schemePorts {
	if s == schemeHTTPS {
		return schemePorts{node: t.routing.HttpsPort, public: t.routing.PublicHttpsPort, standard: 443}
	}
	return schemePorts{node: t.routing.HttpPort, public: t.routing.PublicHttpPort, standard: 80}
}

// redirect returns the Redirect of a rule on one port that leads to a host name on the same or the other port.
func (t *table) redirect(host string, from, to scheme) string {
	origin := string(to) + host
	source := t.portsOf(from)
	target := t.portsOf(to)
	if target.public > 0 {
		return origin + suffix(target.public, target.standard)
	}
	// A router may forward the standard ports to the node's, so the proxy decides for each request whether to name the
	// port. If the request arrives on the standard port, it doesn't show whether it was forwarded.
	if target.node != target.standard && source.node != source.standard {
		return origin + rules.InnerPort(itoa(target.node))
	}
	return origin + suffix(target.node, target.standard)
}
