package compose

// canKeepClientAddress reports whether a published port can have keep_client_address, as Docker keeps the addresses of
// clients. protocol is nil for TCP. It makes a note where the service sees another address.
func (im *importer) canKeepClientAddress(s *service, at []string, protocol node) bool {
	if network := im.valueOf(s.keys["network_mode"]); network == "host" || network == "none" {
		return false
	}
	if protocol == text("http") {
		im.note(at, "with app_protocol: http, requests come from the network's gateway, and X-Forwarded-For has the "+
			"client's address: remove app_protocol to keep the address of the connection, but orch then no longer "+
			"counts failed requests on this port")
		return false
	}
	return true
}

// keepClientAddress lets the service see the addresses of the clients of a published port.
func (im *importer) keepClientAddress(s *service, at []string, port *call) {
	if im.isOnlyOnInternalNetworks(s) {
		im.note(at, "the port is published although all networks of the service are internal, and with a current "+
			"Docker its clients appear as 192.0.0.8: to keep their addresses, add a network that isn't internal")
	}
	port.with("keep_client_address", word("True"))
}

func (im *importer) isOnlyOnInternalNetworks(s *service) bool {
	names := im.networksOf(s)
	for _, name := range names {
		at := []string{"networks", name, "internal"}
		if im.defined(at) == nil || im.bool(at, im.defined(at)) == nil {
			return false
		}
	}
	return len(names) > 0
}
