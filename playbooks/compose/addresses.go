package compose

import (
	"strings"

	"orch/internal/lazyregexp"
)

// orch chooses the addresses of tasks, so a static address of the project has to give way to its service's name.

var (
	ipv4 = lazyregexp.New(`\b[0-9]{1,3}(\.[0-9]{1,3}){3}\b`)
	// hostVariable matches the names of variables whose whole value is likely to be a host, such as DB_HOST.
	hostVariable = lazyregexp.New(`(?i)host|server|addr|url|uri|endpoint|broker|node|dsn|upstream|proxy|connect`)
	// asHost matches an address where a host name can stand instead: in a URL, or before a port.
	asHost = lazyregexp.New(`(://|@)[0-9.]{7,15}($|[:/?,\s"'])|(^|[\s,="'])[0-9.]{7,15}:[0-9]{2,5}\b`)
)

// recordStaticAddresses records the addresses that a service asks for.
func (im *importer) recordStaticAddresses(s *service) {
	for _, n := range mapOf(s.keys["networks"]) {
		if address, ok := im.vars.resolve(scalar(mapOf(n)["ipv4_address"])); ok && address != "" {
			im.static[address] = s
		}
	}
}

// replaceAddresses replaces the static addresses in a text with the names of their services, where a name is sure to
// work. name is that of the variable whose value t is, or "".
func (im *importer) replaceAddresses(name string, t text) text {
	if len(im.static) == 0 {
		return t
	}
	if s := im.static[string(t)]; s != nil && hostVariable.MatchString(name) {
		return text(s.nameInStack)
	}
	return text(asHost.ReplaceAllStringFunc(string(t), func(found string) string {
		address := string(ipv4.Find([]byte(found)))
		if s := im.static[address]; s != nil {
			return strings.Replace(found, address, s.nameInStack, 1)
		}
		return found
	}))
}

// noteAddresses makes a note of each static address in the keys of a service that are passed on as they are.
func (im *importer) noteAddresses(s *service) {
	for _, key := range []string{"extra_hosts", "dns", "command", "entrypoint", "healthcheck"} {
		for _, address := range ipv4.FindAllString(im.valueOf(s.keys[key]), -1) {
			if of := im.static[address]; of != nil {
				im.note(below(s.path, key), "%s has the fixed address %s of %s, but orch chooses addresses, so only "+
					"that service's name and aliases lead to it", key, address, of.nameInStack)
			}
		}
	}
}

// noteAddressesIn makes a note of each static address in t, other than those of s, which may be nil. name says what t
// is.
func (im *importer) noteAddressesIn(s *service, name string, t text, at []string) {
	if len(im.static) == 0 {
		return
	}
	seen := map[string]bool{}
	for _, address := range ipv4.FindAllString(string(t), -1) {
		if of := im.static[address]; of != nil && of != s && !seen[address] {
			seen[address] = true
			im.todo(at, "%s has the fixed address %s of %s, but orch chooses addresses: use the name",
				name, address, of.nameInStack)
		}
	}
}
