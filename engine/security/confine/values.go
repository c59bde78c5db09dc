package confine

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
	"orch/internal/lazyregexp"
)

// This file has the functions that Kinds refers to. A parse function validates the value of a grant and returns its
// normal form. A covers function reports whether a granted value allows a different one; both are in normal form.
// Allows has accepted equal values before it calls one.

// mayEscape reports whether the placeholders in a path may lead out of the folder that it starts with. A node's label
// may be empty, so that ".${label}." is "..", and a task's id contains a slash.
func mayEscape(p string) bool {
	if len(api.NodeLabels(p)) > 0 {
		return true
	}
	return api.PerTask(p) && slices.Contains(strings.Split(p, "/"), "..")
}

func parsePath(p string) (string, error) {
	switch {
	case mayEscape(p):
		// It can't be cleaned before it is filled in, so it is compared as it is. It needn't start with a slash,
		// as a label may supply that.
		return p, nil
	case !path.IsAbs(p):
		return "", errors.New("the path must be absolute, such as /srv/shop")
	}
	return path.Clean(p), nil
}

func parseDevice(device string) (string, error) {
	if api.IsCDIDevice(device) {
		return device, nil
	}
	return parsePath(device)
}

// coversPath lets a folder stand for all paths below it.
func coversPath(granted, needed string) bool {
	if granted == "/" && path.IsAbs(needed) {
		return true // no placeholder can lead out of the root
	}
	return !mayEscape(needed) && strings.HasPrefix(needed, granted+"/")
}

// coversBind lets FOLDER/* stand for the paths directly in that folder. Except for the root, it never covers both a
// folder and a path in it: a task could replace that path with a link to anywhere.
func coversBind(granted, needed string) bool {
	if granted == "/" {
		return path.IsAbs(needed)
	}
	folder, isPattern := strings.CutSuffix(granted, "/*")
	if !isPattern || mayEscape(needed) {
		return false
	}
	name, isInFolder := strings.CutPrefix(needed, folder+"/")
	hasTaskID := strings.Contains(name, api.TaskPlaceholder("id")) // a task's id has a slash
	isDeeper := strings.Contains(name, "/") || hasTaskID
	return isInFolder && !isDeeper
}

// coversName lets a name that ends in * stand for all names that start like it.
func coversName(granted, needed string) bool {
	prefix, ok := strings.CutSuffix(granted, "*")
	return ok && strings.HasPrefix(needed, prefix)
}

// coversOption lets a key alone stand for all of its values.
func coversOption(granted, needed string) bool {
	key, _, _ := strings.Cut(needed, "=")
	return granted == key
}

var capabilityName = lazyregexp.New(`^[A-Z][A-Z_]*$`)

func capability(name string) string { return strings.TrimPrefix(strings.ToUpper(name), "CAP_") }

func parseCapability(name string) (string, error) {
	name = capability(name)
	// With a second CAP_, the result would change when it is parsed again.
	if !capabilityName.MatchString(name) || name != capability(name) {
		return "", errors.New("name a capability, such as NET_ADMIN")
	}
	return name, nil
}

func coversCapability(granted, _ string) bool { return granted == "ALL" }

func parseAddress(text string) (string, error) {
	a, err := netip.ParseAddr(text)
	if err != nil {
		return "", errors.New("give an IP address, such as 10.0.0.53")
	}
	return a.String(), nil
}

func parseSubnet(text string) (string, error) {
	p, err := netip.ParsePrefix(text)
	if err != nil {
		return "", errors.New("give a range, such as 10.50.0.0/16")
	}
	return p.Masked().String(), nil
}

func coversSubnet(granted, needed string) bool {
	g, n := netip.MustParsePrefix(granted), netip.MustParsePrefix(needed)
	return g.Bits() <= n.Bits() && g.Contains(n.Addr())
}

type portRange struct {
	first, last uint64
	udp         bool
}

func readPorts(text string) (r portRange, ok bool) {
	numbers, protocol, _ := strings.Cut(text, "/")
	first, last, isRange := strings.Cut(numbers, "-")
	if !isRange {
		last = first
	}
	var firstErr, lastErr error
	r.first, firstErr = strconv.ParseUint(first, 10, 16)
	r.last, lastErr = strconv.ParseUint(last, 10, 16)
	r.udp = protocol == api.ProtocolUDP
	if firstErr != nil || lastErr != nil {
		return r, false
	}
	isKnownProtocol := r.udp || protocol == "" || protocol == api.ProtocolTCP
	return r, isKnownProtocol && r.first > 0 && r.first <= r.last
}

func parsePorts(text string) (string, error) {
	r, ok := readPorts(text)
	if !ok {
		return "", errors.New("give a port or a range from 1 to 65535, such as 25, 8000-8099 or 53/udp")
	}
	text = fmt.Sprint(r.first)
	if r.last > r.first {
		text += fmt.Sprint("-", r.last)
	}
	if r.udp {
		text += "/udp"
	}
	return text, nil
}

func coversPorts(granted, needed string) bool {
	g, _ := readPorts(granted)
	n, _ := readPorts(needed)
	return g.udp == n.udp && g.first <= n.first && n.last <= g.last
}

// URLGrant returns the narrowest grant that allows requests to a URL, or "" if none does. It leaves out the URL's
// user, password and query.
func URLGrant(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	bare := url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path, RawPath: u.RawPath}
	if isAmbiguous(u.Path) { // it may lead anywhere on the server, so it needs a grant for the whole origin
		bare.Path, bare.RawPath = "", ""
	}
	grant, _ := ParseGrant("url:" + bare.String()) // "" if the URL is invalid
	return grant
}

// isAmbiguous reports whether a server may resolve a decoded path to one outside the segments that it starts with.
func isAmbiguous(p string) bool {
	return strings.ContainsAny(p, `\%`) || slices.ContainsFunc(strings.Split(p, "/"), func(segment string) bool {
		return strings.HasPrefix(segment, "..") // some servers take "..;x" for ".."
	})
}

// defaultPorts has the schemes that a grant for a URL may have.
var defaultPorts = map[string]string{"http": "80", "https": "443"}

func parseURL(text string) (string, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil || defaultPorts[u.Scheme] == "" || u.Hostname() == "":
		return "", errors.New("give a URL, such as https://hooks.example.com/shop")
	case u.User != nil || strings.ContainsAny(text, "?#"):
		return "", errors.New("leave out the user, the password and the query: only the origin and the path count")
	case strings.Contains(u.Host, "*"):
		return "", errors.New("name one host: patterns aren't supported")
	case isAmbiguous(u.Path):
		return "", errors.New(`the path can't contain "..", a backslash or an encoded percent sign`)
	}
	host := strings.ToLower(u.Host)
	if u.Port() == "" || u.Port() == defaultPorts[u.Scheme] {
		// The normal form has no default port. JoinHostPort restores the brackets of an IPv6 address.
		host = strings.TrimSuffix(net.JoinHostPort(strings.ToLower(u.Hostname()), ""), ":")
	}
	origin := url.URL{Scheme: u.Scheme, Host: host}
	return origin.String() + strings.TrimRight(u.EscapedPath(), "/"), nil
}

func coversURL(granted, needed string) bool { return strings.HasPrefix(needed, granted+"/") }
