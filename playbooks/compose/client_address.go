package compose

import "slices"

// keepsClientAddress reports whether a published port gets keep_client_address, as Docker keeps the addresses of
// clients. protocol is nil for TCP. It makes a note where the service sees another address.
func (im *importer) keepsClientAddress(s *service, at []string, protocol node) bool {
	if network := im.valueOf(s.node["network_mode"]); network == "host" || network == "none" {
		return false
	}
	if protocol == text("http") {
		im.note(at, "with app_protocol: http, requests come from the network's gateway, and X-Forwarded-For has the "+
			"client's address: remove app_protocol to keep the address of the connection")
		return false
	}
	if im.defersStack(at, "all clients of a published port appear to come from the gateway of the service's subnet") {
		return false
	}
	if im.isOnlyOnInternalNetworks(s) {
		im.note(at, "the port is published although all networks of the service are internal, and with a current "+
			"Docker its clients appear as 192.0.0.8: to keep their addresses, add a network that isn't internal")
	}
	return true
}

func (im *importer) isOnlyOnInternalNetworks(s *service) bool {
	names := im.networksOf(s)
	return len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool {
		at := []string{"networks", name, "internal"}
		return im.defined(at) == nil || im.bool(at, im.defined(at)) == nil
	})
}
