package builtins

import (
	"maps"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// checkHeadersKind reads the header fields of a health check's request. Unlike a route, it may set Host.
var checkHeadersKind = checkedKeys(headerValuesKind, func(name string) error {
	if strings.EqualFold(name, "host") {
		return nil
	}
	return checkHeaderName(name)
})

// healthCheckHeaders returns the header fields of a health check, or nil if it has none.
func (c *call) healthCheckHeaders() map[string]string {
	all, seen := c.dict("headers"), map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		lower, value := strings.ToLower(name), all[name]
		switch {
		case seen[lower] != "":
			c.errorf("headers", "headers has both %q and %q, which are the same header", seen[lower], name)
		case lower == "host" && (value == "" || !httpguts.ValidHostHeader(value)):
			c.errorf("headers", `headers: %s must be a hostname in ASCII with an optional port, such as `+
				`"shop.example.com", not %q`, name, value)
		}
		seen[lower] = name
	}
	if len(all) == 0 {
		return nil
	}
	return all
}
