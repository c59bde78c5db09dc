package compose

import (
	"math"
	"strconv"
	"strings"
)

// readPorts reads ports and expose.
func (im *importer) readPorts(s *service, at []string, v any) {
	if s.isJob {
		im.note(at, "a job has no ports")
		return
	}
	for i, x := range listOf(v) {
		here := below(at, strconv.Itoa(i))
		m, ok := x.(map[string]any)
		if !ok {
			m = shortPort(scalar(x))
			if lastKey(at) == "expose" { // it publishes nothing
				delete(m, "published")
				delete(m, "host_ip")
			}
		}
		for _, m := range expandPortRange(m) {
			im.readPort(s, at, here, m)
		}
	}
}

// shortPort reads [IP:][PUBLISHED:]TARGET[/PROTOCOL].
func shortPort(t text) map[string]any {
	m := map[string]any{}
	rest, protocol, _ := strings.Cut(string(t), "/")
	if protocol != "" {
		m["protocol"] = text(protocol)
	}
	i := strings.LastIndex(rest, ":")
	m["target"] = text(rest[i+1:])
	if i > 0 {
		rest = rest[:i]
		i = strings.LastIndex(rest, ":")
		m["published"] = text(rest[i+1:])
		if i > 0 {
			m["host_ip"] = text(rest[:i])
		}
	}
	return m
}

// expandPortRange returns a port for each one of a range.
func expandPortRange(m map[string]any) []map[string]any {
	first, last, isRange := portRange(scalar(m["target"]))
	from, to, isPublishedRange := portRange(scalar(m["published"]))
	lengthsDiffer := isPublishedRange && to-from != last-first
	if !isRange || lengthsDiffer {
		return []map[string]any{m}
	}
	var all []map[string]any
	for i := range last - first + 1 {
		one := map[string]any{"target": text(strconv.Itoa(first + i))}
		for _, k := range []string{"protocol", "host_ip", "mode"} {
			if m[k] != nil {
				one[k] = m[k]
			}
		}
		if isPublishedRange {
			one["published"] = text(strconv.Itoa(from + i))
		}
		all = append(all, one)
	}
	return all
}

// maxPortRange limits the ports of one range, each of which becomes a line of the playbook.
const maxPortRange = 1000

// portRange is like portBounds, for ranges that are short enough to expand.
func portRange(t text) (first, last int, ok bool) {
	first, last, ok = portBounds(t)
	return first, last, ok && last-first < maxPortRange
}

// portBounds reads FIRST-LAST.
func portBounds(t text) (first, last int, ok bool) {
	a, b, found := strings.Cut(string(t), "-")
	first, firstErr := strconv.Atoi(a)
	last, lastErr := strconv.Atoi(b)
	if !found || firstErr != nil || lastErr != nil {
		return 0, 0, false
	}
	return first, last, 0 < first && first <= last && last <= math.MaxUint16
}

// readPort reads one element of ports or expose. listPath is the path of that key.
func (im *importer) readPort(s *service, listPath, at []string, m map[string]any) {
	args := im.portArguments(s, at, m)
	target := args["target"]
	if target == nil {
		return // it is missing, or has been reported as invalid
	}
	isPublished := args["publish"] != nil
	isHostMode := args["mode"] != nil
	if !isPublished && !isHostMode && lastKey(listPath) == "ports" {
		im.note(at, "a port without a number on the host isn't published: write it as HOST_PORT:PORT")
	}
	c := fn("port", target)
	for _, name := range []string{"publish", "protocol", "mode", "host_ip", "name"} {
		c.with(name, args[name])
	}
	if isPublished && !isHostMode && im.canKeepClientAddress(s, at, args["protocol"]) {
		im.steps.keepClientAddress(s, at, c)
	}
	im.addPort(s, at, c, m["published"])
}

// addPort gives a service the result of a call of port(), unless it has that port. published is as the project has it.
func (im *importer) addPort(s *service, at []string, c *call, published any) {
	target := c.parts[0].value
	var value node = c
	if len(c.parts) == 1 {
		value = target // 80 is short for port(80)
	}

	printed := im.printed(value)
	if s.ports[printed] {
		return // it is both exposed and published, or published for both IPv4 and IPv6, as every port is in orch
	}
	if indexOfArgument(c.parts, "publish") >= 0 {
		// ${PORT:-80}:80 and 80:80 are printed differently, but would conflict.
		current := im.withCurrentValues(c)
		if s.ports[current] {
			return
		}
		s.ports[current] = true
	}
	s.ports[printed] = true
	s.ports[im.printed(target)] = true // exposing it later adds nothing
	s.add("ports", value, im.place(at))
}

// portArguments returns the arguments of port() by name, without those that have their defaults.
func (im *importer) portArguments(s *service, at []string, m map[string]any) map[string]node {
	args := map[string]node{}
	// The table has these keys under ports, not under expose.
	for key, v := range im.supportedKeys(below(s.path, "ports"), m) {
		here := below(at, key)
		switch key {
		case "target":
			args[key] = im.int(here, v)
		case "published":
			args["publish"] = im.publishedPort(here, v)
		case "host_ip":
			if ip := im.substitute(here, v); ip != "0.0.0.0" && ip != "::" && ip != "[::]" {
				args[key] = text(strings.Trim(ip, "[]"))
			}
		case "protocol":
			if p := strings.ToLower(im.substitute(here, v)); p != "tcp" {
				args[key] = text(p)
			}
		case "app_protocol":
			if p := im.substitute(here, v); strings.HasPrefix(p, "http") && p != "https" { // such as http2
				args["protocol"] = text("http")
			}
		case "mode":
			if im.substitute(here, v) == "host" {
				args[key] = text("host")
			}
		case "name":
			args[key] = scalar(v)
		default:
			im.reportUnhandled(here)
		}
	}
	return args
}

// withCurrentValues returns the arguments of a call with values instead of params, for comparisons.
func (im *importer) withCurrentValues(c *call) (all string) {
	for _, p := range c.parts {
		value := im.printed(p.value)
		if t, ok := p.value.(text); ok {
			if plain, known := im.vars.resolve(t); known {
				value = plain
			}
		}
		all += p.name + "=" + value + " "
	}
	return all
}

// publishedPort returns the number at which a port is published, or nil for 0, for which Docker picks any. Of a range,
// Docker takes a port that is free on the host, and orch the first that is free in the project.
func (im *importer) publishedPort(at []string, v any) node {
	plain := im.valueOf(v)
	first, last, isRange := portBounds(text(plain))
	if scalar(v) == "0" {
		return nil
	}
	if !isRange {
		return im.int(at, v)
	}
	if im.takenPorts == nil {
		im.takenPorts = im.fixedPorts()
	}
	for n := first; n <= last; n++ {
		if !im.takenPorts[n] {
			im.takenPorts[n] = true
			im.note(at, "of the ports %s, orch publishes %d, for all replicas", plain, n)
			return word(strconv.Itoa(n))
		}
	}
	im.problem(at, "the project already publishes all of the ports %s: widen the range", plain)
	return word(strconv.Itoa(first))
}

// fixedPorts returns the numbers that the project publishes without leaving a choice.
func (im *importer) fixedPorts() map[int]bool {
	all := map[int]bool{}
	for _, s := range im.services {
		for _, x := range listOf(s.keys["ports"]) {
			m, ok := x.(map[string]any)
			if !ok {
				m = shortPort(text(im.valueOf(x)))
			}
			for _, m := range expandPortRange(m) {
				if n, err := strconv.Atoi(im.valueOf(m["published"])); err == nil {
					all[n] = true
				}
			}
		}
	}
	return all
}
