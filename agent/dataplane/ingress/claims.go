package ingress

// Frameworks take a client's address, its scheme and even the path from header fields that they expect a proxy to have
// set. Tasks get these claims only from trusted proxies. Those that this proxy sets itself are in header.go.

// claimPrefix starts most claims: the port, prefix, scheme, URI, user, certificate and so on.
const claimPrefix = "x-forwarded-"

// claims are the others.
var claims = []string{
	// Addresses: github.com/pbojinov/request-ip, src/index.js, and those of other CDNs and proxies.
	"x-real-ip", "x-client-ip", "client-ip", "true-client-ip", "cf-connecting-ip", "cf-connecting-ipv6",
	"cf-pseudo-ipv4", "fastly-client-ip", "fly-client-ip", "x-cluster-client-ip", "x-0-client-ip", "x-forwarded",
	"forwarded-for", "x-appengine-user-ip", "x-appengine-remote-addr", "x-original-forwarded-for",
	"x-envoy-external-address",
	// Schemes. Traefik removes X-Scheme, too (pkg/middlewares/forwardedheaders).
	"x-scheme", "x-url-scheme", "front-end-https", "cf-visitor", "cloudfront-forwarded-proto",
	// These replace the request's own target, and so bypass the rule for a path (CVE-2018-14773).
	"x-original-url", "x-rewrite-url", "x-original-uri", "x-original-host", "x-original-method", "x-script-name",
	// CGI turns it into HTTP_PROXY, which programs take for their own proxy (CVE-2016-5385).
	"proxy",
}

// isClaim reports whether a field's name is that of a claim, in any spelling.
func isClaim(name []byte) bool {
	f, _ := fieldOf(name)
	return f == claimField
}

// lastValue returns the last value of a field, which is that of the nearest proxy.
func lastValue(values []string) string {
	if len(values) == 0 {
		return ""
	}
	return values[len(values)-1]
}
