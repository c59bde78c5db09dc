package compose

import (
	"strconv"
	"strings"
)

// ports reads ports and expose.
func (im *importer) ports(s *service, at []string, v any) {
	if s.job {
		im.note(at, "a job has no ports")
		return
	}
	for i, x := range listOf(v) {
		here := below(at, string(number(i)))
		m, ok := x.(map[string]any)
		if !ok {
			m = shortPort(scalar(x), at[len(at)-1] == "ports")
		}
		for _, m := range expand(m) {
			im.port(s, at, here, m)
		}
	}
}

// shortPort reads [IP:][PUBLISHED:]TARGET[/PROTOCOL].
func shortPort(t text, published bool) map[string]any {
	m := map[string]any{}
	rest, protocol, _ := strings.Cut(string(t), "/")
	if protocol != "" {
		m["protocol"] = text(protocol)
	}
	i := strings.LastIndex(rest, ":")
	m["target"] = text(rest[i+1:])
	if i > 0 && published {
		rest = rest[:i]
		i = strings.LastIndex(rest, ":")
		m["published"] = text(rest[i+1:])
		if i > 0 {
			m["host_ip"] = text(rest[:i])
		}
	}
	return m
}

// expand returns a port for each one of a range.
func expand(m map[string]any) []map[string]any {
	first, last, ok := portRange(scalar(m["target"]))
	from, to, also := portRange(scalar(m["published"]))
	if !ok || also && to-from != last-first {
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
		if also {
			one["published"] = text(strconv.Itoa(from + i))
		}
		all = append(all, one)
	}
	return all
}

// portRange is like portBounds, for ranges that are short enough to expand.
func portRange(t text) (first, last int, ok bool) {
	first, last, ok = portBounds(t)
	return first, last, ok && last-first < 1000
}

// portBounds reads FIRST-LAST.
func portBounds(t text) (first, last int, ok bool) {
	a, b, found := strings.Cut(string(t), "-")
	first, err := strconv.Atoi(a)
	last, err2 := strconv.Atoi(b)
	return first, last, found && err == nil && err2 == nil && 0 < first && first <= last && last < 1<<16
}

func (im *importer) port(s *service, list, at []string, m map[string]any) {
	c := fn("port")
	var publish, target node
	options := map[string]node{}
	for key, v := range im.each(below(s.path, "ports"), m) {
		here := below(at, key)
		switch key {
		case "target":
			target = im.int(here, v)
		case "published":
			publish = im.publishedPort(here, v)
		case "host_ip":
			if ip := im.fixed(here, v); ip != "0.0.0.0" && ip != "::" && ip != "[::]" {
				options[key] = text(strings.Trim(ip, "[]"))
			}
		case "protocol":
			if p := strings.ToLower(im.fixed(here, v)); p != "tcp" {
				options[key] = text(p)
			}
		case "app_protocol":
			if p := im.fixed(here, v); strings.HasPrefix(p, "http") && p != "https" {
				options["protocol"] = text("http")
			}
		case "mode":
			if im.fixed(here, v) == "host" {
				options[key] = text("host")
			}
		case "name":
			options[key] = scalar(v)
		default:
			im.forgotten(here, v)
		}
	}
	if target == nil {
		return
	}
	if publish == nil && list[len(list)-1] == "ports" && options["mode"] == nil {
		im.note(at, "a port without a number on the host isn't published: write it as HOST_PORT:PORT")
	}
	c.parts = []part{{value: target}}
	c.with("publish", publish)
	for _, name := range []string{"protocol", "mode", "host_ip", "name"} {
		c.with(name, options[name])
	}
	if publish != nil && options["mode"] == nil && im.keepsClientAddress(s, at, options["protocol"]) {
		c.with("keep_client_address", word("True"))
	}
	var value node = c
	if len(c.parts) == 1 {
		value = target
	}
	printed := im.printed(value)
	if s.ports[printed] {
		return // it is both exposed and published, or published for both IPv4 and IPv6, as every port is in orch
	}
	if current := im.withCurrentValues(c); publish != nil && s.ports[current] {
		im.note(at, "the port %s is published twice with the current values, so the second entry is left out",
			im.fixed(at, m["published"]))
		return
	} else if publish != nil {
		s.ports[current] = true
	}
	s.ports[printed], s.ports[im.printed(target)] = true, true
	s.lists["ports"] = append(s.lists["ports"], part{value: value, at: im.place(at)})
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
	switch {
	case scalar(v) == "0":
		return nil
	case !isRange:
		return im.int(at, v)
	case im.takenPorts == nil:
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
		for _, x := range listOf(s.node["ports"]) {
			m, ok := x.(map[string]any)
			if !ok {
				m = shortPort(text(im.valueOf(x)), true)
			}
			for _, m := range expand(m) {
				if n, err := strconv.Atoi(im.valueOf(m["published"])); err == nil {
					all[n] = true
				}
			}
		}
	}
	return all
}
