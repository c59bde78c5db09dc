package rules

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"orch/engine/api"
)

func table(t *testing.T) *Table {
	hash, err := bcrypt.GenerateFromPassword([]byte("se:cret"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	return tableOf([]*api.Rule{
		{Host: "shop.test", Path: "/"},
		{Host: "shop.test", Path: "/cart", StripPath: true},
		{Host: "shop.test", Path: "/cart/old", Redirect: "https://shop.test"},
		{Host: "*.shop.test", Path: "/"},
		{Host: "*.test", Path: "/"},
		{Host: "admin.test", Path: "/", Allow: []string{"10.0.0.0/8", "192.0.2.7"}},
		{Host: "admin.test", Path: "/users", Users: []string{
			"ann:" + string(hash), "bob:{SHA}qUqP5cyxm6YcTAhz05Hph5gvu9M=",
		}},
		{Host: "up.test", Path: "/", MaxBody: 100},
		{Host: "off.test", Path: "/api", Closed: true},
		{Host: "*.any.test", Path: "/", Redirect: "https://*:8443"},
	})
}

func TestFind(t *testing.T) {
	all := table(t)
	for request, want := range map[string]int{
		"shop.test /":                        0,
		"SHOP.test. /x?y=/cart":              0,
		"shop.test:8443 /cart":               1,
		"shop.test /cart/":                   1,
		"shop.test /cart?x":                  1,
		"shop.test /cart/old/7":              2,
		"shop.test /carts":                   0,
		"shop.test /%63art":                  1,
		"shop.test /x/../cart/a":             1,
		"shop.test //cart":                   1,
		"shop.test /./cart":                  1,
		`shop.test /x\..\cart`:               1,
		"shop.test *":                        -1,
		"a.shop.test /":                      3,
		"a.b.shop.test /":                    -1,
		"b.test /cart":                       4,
		"test /":                             -1,
		"example.com /":                      -1,
		"off.test /":                         4, // the wildcard has a rule for that path
		"off.test /api/x":                    8,
		"[2001:db8::1]:443 /":                -1,
		"[2001:db8::1] /":                    -1,
		strings.Repeat("a", 300) + ".test /": -1,
	} {
		host, target, _ := strings.Cut(request, " ")
		got := -1
		if r := all.Find([]byte(host), []byte(target)); r != nil {
			got = r.Index
		}
		if got != want {
			t.Errorf("%.60s: rule %d, want %d", request, got, want)
		}
	}
}

func TestStrip(t *testing.T) {
	r := table(t).Find([]byte("shop.test"), []byte("/cart"))
	for target, want := range map[string]string{
		"/cart": "/", "/cart/": "/", "/cart/a/b?c": "/a/b?c", "/cart?c": "/?c", "/%63art": "not ok",
	} {
		got, ok := r.Strip([]byte(target))
		if !ok {
			got = []byte("not ok")
		}
		if string(got) != want {
			t.Errorf("%s: %s, want %s", target, got, want)
		}
	}
}

func TestAnswer(t *testing.T) {
	all := table(t)
	basic := func(user string) string { return "Basic " + base64.StdEncoding.EncodeToString([]byte(user)) }
	behind := tableOf([]*api.Rule{{Host: "a.test", Path: "/", Redirect: "https://a.test", PlainOnly: true}})
	q := &Request{Host: []byte("a.test"), Target: []byte("/")}
	if rule := behind.Find(q.Host, q.Target); rule.Answer(q) == nil {
		t.Error("a request without HTTPS is not redirected")
	} else if q.Secure = true; rule.Answer(q) != nil {
		t.Error("a request that a proxy has received by HTTPS is redirected")
	}
	for _, c := range []struct {
		request, client, authorization string
		body                           int64
		want                           string
	}{
		{"shop.test /", "10.0.0.1", "", 1 << 40, "forward"},
		{"shop.test /cart/old/a?b", "10.0.0.1", "", 0, "308 Location: https://shop.test/cart/old/a?b"},
		{"A.any.test:80 /b", "10.0.0.1", "", 0, "308 Location: https://a.any.test:8443/b"},
		{"admin.test /", "10.1.2.3", "", 0, "forward"},
		{"admin.test /", "::ffff:10.1.2.3", "", 0, "forward"},
		{"admin.test /", "192.0.2.7", "", 0, "forward"},
		{"admin.test /", "192.0.2.8", "", 0, "403 "},
		{"admin.test /", "", "", 0, "403 "},
		{"admin.test /users", "x", "", 0, `401 WWW-Authenticate: Basic realm="admin.test", charset="UTF-8"`},
		{"admin.test /users", "x", basic("ann:se:cret"), 0, "forward"},
		{"admin.test /users", "x", strings.Replace(basic("ann:se:cret"), "B", "b", 1), 0, "forward"},
		{"admin.test /users", "x", basic("bob:secret"), 0, "401"},
		{"admin.test /users", "x", basic("bob:test"), 0, "forward"},
		{"admin.test /users", "x", basic("ann:secret"), 0, "401"},
		{"admin.test /users", "x", basic("eve:"), 0, "401"},
		{"admin.test /users", "x", "Basic !", 0, "401"},
		{"admin.test /users", "x", "Bearer x", 0, "401"},
		{"up.test /", "x", "", 100, "forward"},
		{"up.test /", "x", "", 101, "413 "},
		{"off.test /api", "x", "", 0, "503 "},
	} {
		host, target, _ := strings.Cut(c.request, " ")
		got := "forward"
		q := &Request{
			Client: c.client, Host: []byte(host), Target: []byte(target), Body: c.body,
			Authorization: []byte(c.authorization),
		}
		if a := all.Find([]byte(host), []byte(target)).Answer(q); a != nil {
			got = fmt.Sprint(a.Status, " ", strings.Join(a.Fields, ", "))
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s from %q with %q: %s, want %s", c.request, c.client, c.authorization, got, c.want)
		}
	}
}

func BenchmarkFind(b *testing.B) {
	var all []*api.Rule
	for i := range 1000 {
		all = append(all, &api.Rule{Host: fmt.Sprintf("a%d.test", i), Path: "/"})
	}
	t := tableOf(all)
	b.ReportAllocs()
	for b.Loop() {
		if t.Find([]byte("a500.test"), []byte("/some/path?and=query")) == nil {
			b.Fatal("not found")
		}
	}
}

// tableOf returns a table in which each rule leads to its own service.
func tableOf(all []*api.Rule) *Table {
	var routes []*api.Route
	for _, r := range all {
		routes = append(routes, &api.Route{Rule: r, Service: r.Host + r.Path})
	}
	return New(routes)
}
