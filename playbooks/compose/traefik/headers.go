package traefik

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// namedHeaders are the response headers that Traefik has options for. An option with a value here is a switch.
var namedHeaders = map[string]struct{ name, value string }{
	"framedeny":                       {"X-Frame-Options", "DENY"},
	"contenttypenosniff":              {"X-Content-Type-Options", "nosniff"},
	"browserxssfilter":                {"X-XSS-Protection", "1; mode=block"},
	"custombrowserxssvalue":           {name: "X-XSS-Protection"},
	"customframeoptionsvalue":         {name: "X-Frame-Options"},
	"referrerpolicy":                  {name: "Referrer-Policy"},
	"featurepolicy":                   {name: "Feature-Policy"},
	"permissionspolicy":               {name: "Permissions-Policy"},
	"contentsecuritypolicy":           {name: "Content-Security-Policy"},
	"contentsecuritypolicyreportonly": {name: "Content-Security-Policy-Report-Only"},
}

func (im *Project) headers(c *candidate, d *definition, options *setting) {
	im.cors(c, d, options)
	for key, s := range options.leaves {
		named, isNamed := namedHeaders[key]
		switch kind, name, _ := strings.Cut(key, "."); {
		case kind == "customresponseheaders" && name != "":
			c.setHeader(&c.headers, canonical(name), s.value)
		case kind == "customrequestheaders" && name != "":
			c.setHeader(&c.requestHeaders, canonical(name), s.value)
		case key == "framedeny" && options.get("customframeoptionsvalue") != nil:
			continue // the custom value wins
		case isNamed && named.value == "":
			c.setHeader(&c.headers, named.name, s.value)
		case isNamed && im.isOn(s):
			c.setHeader(&c.headers, named.name, named.value)
		case key == "sslredirect", key == "ssltemporaryredirect":
			c.redirects = c.redirects || im.hasSection(s)
		case key == "stsseconds":
			if seconds, _ := strconv.Atoi(im.fixedValue(s)); seconds >= 3600 {
				c.hsts = fmt.Sprintf("%dh", seconds/3600)
			} else if seconds > 0 {
				c.hsts = fmt.Sprintf("%ds", seconds)
			}
		}
	}
}

func (c *candidate) setHeader(d *[]Label, name string, value string) {
	if isAmong(strings.ToLower(name), "connection content-length keep-alive te trailer transfer-encoding upgrade") {
		return // routes set these themselves
	}
	if name == "Host" {
		c.refuseGuard("routes can't change the Host header")
	}
	*d = append(slices.DeleteFunc(*d, func(h Label) bool { return h.isHeader(name) }), Label{name, value, c.at})
}

func (l Label) isHeader(name string) bool { return strings.EqualFold(l.Name, name) }

// canonical returns the usual spelling of a lowercase header field.
func canonical(name string) string {
	parts := strings.Split(name, "-")
	for i, p := range parts {
		if p != "" {
			parts[i] = strings.ToUpper(p[:1]) + p[1:]
		}
	}
	return strings.Join(parts, "-")
}
