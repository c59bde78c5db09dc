package spec_test

import (
	"strings"
	"testing"

	"orch/engine/api"
	"orch/engine/spec"
)

func TestRouteHost(t *testing.T) {
	for name, want := range map[string]string{
		"shop.example.com":         "shop.example.com",
		"Shop.Example.COM.":        "shop.example.com",
		"bücher.example":           "xn--bcher-kva.example",
		"*.example.com":            "*.example.com",
		"localhost":                "localhost",
		"*.com":                    "! two labels",
		"*":                        "! whole first label",
		"a*.example.com":           "! whole first label",
		"https://shop.example.com": "! alone",
		"shop.example.com/cart":    "! alone",
		"shop.example.com:443":     "! port",
		"192.0.2.1":                "! address",
		"[2001:db8::1]":            "! address",
		"shop..example.com":        "! not a valid host name",
		"shop example.com":         "! not a valid host name",
		"":                         "! not a valid host name",
	} {
		got, problem := spec.RouteHost(name)
		if wrong, fails := strings.CutPrefix(want, "! "); fails {
			if !strings.Contains(problem, wrong) {
				t.Errorf("%q: problem %q, want one with %q", name, problem, wrong)
			}
		} else if got != want || problem != "" {
			t.Errorf("%q: %q (%s), want %q", name, got, problem, want)
		}
	}
}

func TestRouteClash(t *testing.T) {
	at := func(host, path string, from ...string) *api.RouteSpec {
		return &api.RouteSpec{Host: host, Path: path, RedirectFrom: from}
	}
	passed := at("a.test", "/")
	passed.Tls = api.TLSPassthrough
	for _, c := range []struct {
		a, b *api.RouteSpec
		want string
	}{
		{at("a.test", "/"), at("a.test", "/"), "a.test"},
		{at("a.test", "/x"), at("a.test", "/x"), "a.test/x"},
		{at("a.test", "/"), at("a.test", "/x"), ""},
		{at("a.test", "/"), at("b.test", "/"), ""},
		{at("*.test", "/"), at("a.test", "/"), ""}, // the exact name wins
		{at("a.test", "/x", "www.test"), at("www.test", "/"), "www.test/x"},
		{at("a.test", "/x", "www.test"), at("b.test", "/", "www.test"), "www.test/x"},
		{passed, at("a.test", "/x"), "a.test"},
		{at("a.test", "/x"), passed, "a.test/x"},
		{passed, at("*.test", "/"), ""},
	} {
		if got := spec.RouteClash(c.a, c.b); got != c.want {
			t.Errorf("%v and %v: clash %q, want %q", c.a, c.b, got, c.want)
		}
	}
}
