package api

import (
	"fmt"
	"strconv"

	"orch/internal/lazyregexp"
)

// A url placeholder in env values and config contents stands for the address of a service, which
// depends on the node of the task that reads it. Its form is ${orch:url:SCHEME:SERVICE:PORT}. SCHEME
// "host" stands for the bare name or address, without scheme and port. SERVICE is a name in the
// reader's stack, or STACK/NAME.
var urlPlaceholder = lazyregexp.New(
	`\$\{orch:url:([a-z][a-z0-9+.-]*):([a-z0-9][a-z0-9-]*(?:/[a-z0-9][a-z0-9-]*)?):(\d{1,5})\}`)

// Url is a decoded placeholder.
type Url struct {
	Scheme, Service string
	Port            int
}

// Placeholder returns the placeholder that stands for u until an agent resolves it.
func (u Url) Placeholder() string {
	return fmt.Sprintf("${orch:url:%s:%s:%d}", u.Scheme, u.Service, u.Port)
}

// ResolveUrls returns text with its placeholders replaced by the results of resolve.
func ResolveUrls(text string, resolve func(Url) string) string {
	return urlPlaceholder.ReplaceAllStringFunc(text, func(found string) string {
		m := urlPlaceholder.FindStringSubmatch(found)
		port, _ := strconv.Atoi(m[3])
		return resolve(Url{Scheme: m[1], Service: m[2], Port: port})
	})
}

// Urls returns the placeholders in text, in order.
func Urls(text string) []Url {
	var all []Url
	ResolveUrls(text, func(u Url) string { all = append(all, u); return "" })
	return all
}

// ReadableUrls returns text for people to read: its placeholders become addresses with the names of their services.
func ReadableUrls(text string) string {
	return ResolveUrls(text, func(u Url) string {
		if u.Scheme == "host" {
			return u.Service
		}
		return fmt.Sprintf("%s://%s:%d", u.Scheme, u.Service, u.Port)
	})
}
