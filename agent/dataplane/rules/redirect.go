package rules

import "strings"

// A rule's Redirect is the start of a URL. "*" in it stands for the host name of the request. A port in brackets, as in
// "https://example.com[:8443]", is the one that nodes listen on, which a load balancer may hide from the client.

// InnerPort returns the end of a Redirect to a port that only clients who reach the nodes directly use.
func InnerPort(port string) string { return "[:" + port + "]" }

// location returns the URL to which a request is redirected.
func (r *Rule) location(q *Request) string {
	var lower [maxHostname]byte
	base, inner, hasInnerPort := strings.Cut(r.Redirect, "[")
	base = strings.Replace(base, "*", string(hostname(lower[:0], q.Host)), 1)
	if hasInnerPort {
		base += portFor(q, strings.HasPrefix(base, "https:"), strings.TrimSuffix(inner, "]"))
	}
	return base + string(q.Target)
}

// portFor returns ":port" or "" for a redirect to HTTPS or HTTP. The Host field tells which port the client came to.
func portFor(q *Request, secure bool, inner string) string {
	used := string(q.Host[len(withoutPort(q.Host)):])
	usual := ":80"
	if q.Secure {
		usual = ":443"
	}
	hasPort := len(used) > len(":")
	switch {
	case !hasPort || used == usual:
		return "" // the client came to a standard port, perhaps through a load balancer that hides the node's
	case secure == q.Secure && strings.Trim(used[1:], "0123456789") == "":
		return used // the scheme stays the same, and so does the port
	}
	return inner // the client has come to an unusual port, so it probably reaches the nodes directly
}
