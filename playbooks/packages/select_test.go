package packages_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"orch/playbooks/packages"
)

// registry has the orch.mod.star of packages by "name version" or folder.
type registry map[string]string

func (r registry) load(need packages.Requirement) (*packages.File, error) {
	key := need.String()
	if need.Version == "" {
		key = need.Source
	}
	text, ok := r[key]
	if !ok {
		return nil, fmt.Errorf("no %s", key)
	}
	return packages.Parse(key, []byte(text))
}

// needs returns lines of an orch.mod.star, from "name version".
func needs(all ...string) string {
	text := ""
	for _, one := range all {
		name, version, _ := strings.Cut(one, " ")
		text += fmt.Sprintf("package(%q, version = %q, source = \"https://example.com/%s\")\n", name, version, name)
	}
	return text
}

func resolve(t *testing.T, root string, r registry) (*packages.Graph, error) {
	t.Helper()
	f := parse(t, root)
	versions, err := packages.Select(f, r.load)
	if err != nil {
		return nil, err
	}
	return packages.Resolve(f, versions, r.load)
}

// The example of https://research.swtch.com/vgo-mvs.
func TestMinimalVersions(t *testing.T) {
	all := registry{
		"b 1.1.0": needs("d 1.1.0"), "b 1.2.0": needs("d 1.3.0"),
		"c 1.1.0": "", "c 1.2.0": needs("d 1.4.0"), "c 1.3.0": needs("f 1.1.0"),
		"d 1.1.0": needs("e 1.1.0"), "d 1.2.0": needs("e 1.1.0"), "d 1.3.0": needs("e 1.2.0"),
		"d 1.4.0": needs("e 1.2.0"),
		"e 1.1.0": "", "e 1.2.0": "", "e 1.3.0": "",
		"f 1.1.0": needs("g 1.1.0"), "g 1.1.0": needs("f 1.1.0"),
	}
	g, err := resolve(t, `module("a")`+"\n"+needs("b 1.2.0", "c 1.2.0"), all)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for _, p := range g.Packages {
		got[p.Name] = p.Version
	}
	want := map[string]string{"b": "1.2.0", "c": "1.2.0", "d": "1.4.0", "e": "1.2.0"}
	if !maps.Equal(got, want) || !g.Minimal() {
		t.Errorf("got %v, want %v", got, want)
	}
	why := strings.Join(g.Why("d"), "\n")
	if why != "a -> b 1.2.0 -> d 1.3.0\na -> c 1.2.0 -> d 1.4.0" {
		t.Errorf("why d:\n%s", why)
	}
	if _, err := resolve(t, needs("c 1.3.0"), all); err == nil || !strings.Contains(err.Error(), "f -> g -> f") {
		t.Errorf("a cycle: %v", err)
	}
}

func TestResolveErrors(t *testing.T) {
	elsewhere := `package("base", version = "1.0.0", source = "https://other.example/base")`
	for name, c := range map[string]struct {
		root, want string
		all        registry
	}{
		"cycle through the root": {
			`module("shop")` + "\n" + needs("a 1.0.0"), "shop -> a -> shop", registry{"a 1.0.0": needs("shop 1.0.0")},
		},
		"two sources": {
			needs("a 1.0.0", "b 1.0.0"), "b 1.0.0 takes base from https://other.example/base, and a from",
			registry{"a 1.0.0": needs("base 1.0.0"), "b 1.0.0": elsewhere, "base 1.0.0": ""},
		},
		"the root decides on the source": {
			needs("a 1.0.0", "b 1.0.0", "base 1.0.0"), "",
			registry{"a 1.0.0": needs("base 1.0.0"), "b 1.0.0": elsewhere, "base 1.0.0": ""},
		},
		"major versions": {
			needs("a 1.0.0", "b 1.0.0"), "a 1.0.0 needs base 1.0.0, and another package needs 2.0.0",
			registry{
				"a 1.0.0": needs("base 1.0.0"), "b 1.0.0": needs("base 2.0.0"), "base 1.0.0": "", "base 2.0.0": "",
			},
		},
		"the root decides on the major version": {
			needs("a 1.0.0", "b 1.0.0") +
				`package("base", version = "1.0.0", source = "https://x/y", override = True)`, "",
			registry{"a 1.0.0": needs("base 1.0.0"), "b 1.0.0": needs("base 2.0.0"), "base 1.0.0": ""},
		},
		"a folder of somebody else": {
			needs("a 1.0.0"), "a 1.0.0 needs the package base from ../base, a folder that its author has",
			registry{"a 1.0.0": `package("base", source = "../base")`},
		},
		"folders beside each other": {
			`package("a", source = "../a")`, "", registry{"../a": `package("base", source = "../base")`, "../base": ""},
		},
		"kept by hand": {
			needs("a 1.0.0") + `package("base")`, "", registry{"a 1.0.0": `package("base")`, "": ""},
		},
	} {
		_, err := resolve(t, c.root, c.all)
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
	_, err := packages.Resolve(parse(t, needs("a 1.1.0")), map[string]string{"a": "1.0.0"}, registry{}.load)
	want := "orch.mod.star needs a 1.1.0, and orch.sum has 1.0.0: run `orch mod tidy`"
	if err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestHostCheck(t *testing.T) {
	ops := []string{"replace", "surge"}
	for _, c := range []struct {
		version string
		m       packages.Module
		want    string
	}{
		{"v0.8.2", packages.Module{Name: "acme", Orch: "0.10"}, "acme 1.4.0 needs orch 0.10 or newer, and this"},
		{"0.8.2+abcdef0.modified", packages.Module{Orch: "0.10"}, "this is orch 0.8.2"},
		{"0.9.0+abcdef0", packages.Module{Orch: "0.9"}, ""},
		{"v0.10.0", packages.Module{Orch: "0.9.1"}, ""},
		{"dev", packages.Module{Orch: "0.9"}, ""},
		{"0.1.0+2e4f9a1", packages.Module{Orch: "99.0"}, "needs orch 99.0 or newer, and this is orch 0.1.0:"},
		{"v0.9.0", packages.Module{Ops: []string{"surge"}}, ""},
		{"v0.9.0", packages.Module{Ops: []string{"srge"}}, `did its author mean "surge"?`},
		{"v0.9.0", packages.Module{Orch: "0.9", Ops: []string{"mirror"}},
			"acme 1.4.0 needs r.mirror (its author has orch 0.9), which this orch v0.9.0 doesn't have"},
	} {
		err := packages.Host{Version: c.version, Ops: ops}.Check("acme 1.4.0", c.m)
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s, %+v: got %v, want %q", c.version, c.m, err, c.want)
		}
	}
}
