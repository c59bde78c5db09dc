package confine_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/engine/security/confine"
)

func TestParseGrant(t *testing.T) {
	for text, want := range map[string]string{
		"bind:/srv//shop/": "bind:/srv/shop", "cap:cap_net_admin": "cap:NET_ADMIN", "port:25-25/tcp": "port:25",
		"subnet:10.1.2.3/16": "subnet:10.1.0.0/16", "url:HTTPS://A.test:443/x/": "url:https://a.test/x",
		"url:http://[2001:db8::1]:80": "url:http://[2001:db8::1]", "process": "process",
	} {
		got, err := confine.ParseGrant(text)
		assert.NoError(t, err)
		assert.Equal(t, want, got)
	}
	for text, want := range map[string]string{
		"proces": `did you mean "process"`, "": "the kinds are bind, ", "process:x": "takes no value",
		"bind": "write it as bind:PATH", "bind:srv": "must be absolute", "port:9-1": "1 to 65535",
		"port:70000": "1 to 65535", "url:a.test": "give a URL", "url:http://a.test/?x": "leave out",
		"url:http://*.test": "one host", "url:http://a.test/x/..": `".."`, "secret:a\nb": "control character",
		"dns:x": "IP address", "subnet:x": "a range", "cap:a b": "a capability",
	} {
		_, err := confine.ParseGrant(text)
		assert.ErrorContains(t, err, want, text)
	}
}

// Docker would follow a link that a task has put into a writable folder.
func TestNothingBelowWritableFolders(t *testing.T) {
	for grant, path := range map[string]string{"bind:/srv/a": "/srv/a/link", "bind:/srv/*": "/srv/b/link"} {
		grants := []string{"bind-ro:/srv", grant}
		if confine.Allows(grants, "bind-ro:"+path) || !confine.Allows(grants, "bind-ro:/srv/c") {
			t.Errorf("%v allow %s, or not /srv/c", grants, path)
		}
	}
}

func TestAllows(t *testing.T) {
	const slot, label, id = "${orch:task:slot}", "${orch:task:label:x}", "${orch:task:id}"
	for _, c := range []struct {
		grant           string
		allows, refuses []string
	}{
		{"bind:/srv/shop",
			[]string{"bind:/srv/shop", "bind-ro:/srv/shop"},
			[]string{
				"bind:/srv", "bind:/srv/shopping", "bind:/srv/shop/../b", "bind:/srv/shop" + slot, "device:/srv/shop",
				"bind:/srv/shop/." + label + ".", "bind:/srv/" + id + "/../shop", "",
			}},
		{"bind:/srv/" + label, []string{"bind:/srv/" + label}, []string{"bind:/srv/" + label + "/a", "bind:/srv/a"}},
		{"bind:/", []string{"bind:/a"}, []string{"privileged"}},
		{"bind-ro:/srv", []string{"bind-ro:/srv/a"}, []string{"bind:/srv"}},
		{"bind:/srv", nil, []string{"bind:/srv/link", "bind-ro:/srv/link"}},
		{"bind:/srv/*", []string{"bind:/srv/a", "bind-ro:/srv/a", "bind:/srv/" + slot},
			[]string{"bind:/srv", "bind:/srv/a/link", "bind:/srv/" + id, "bind:/srv/" + label}},
		{"device:nvidia.com/gpu=0", []string{"device:nvidia.com/gpu=0"},
			[]string{"device:nvidia.com/gpu=0:1", "device:nvidia.com/gpu=all"}},
		{"device:/", []string{"device:/dev/dri"}, []string{"device:nvidia.com/gpu=all"}},
		{"gpu", nil, []string{"device:nvidia.com/gpu=all"}},
		{"secret:shop-*", []string{"secret:shop-db"}, []string{"secret:shop", "volume:shop-db"}},
		{"secret:shop", []string{"secret:shop"}, []string{"secret:shop-db"}},
		{"port:80-89", []string{"port:80", "port:89"}, []string{"port:90", "port:80/udp"}},
		{"subnet:10.1.0.0/16", []string{"subnet:10.1.2.0/24"}, []string{"subnet:10.1.0.0/15", "subnet:10.2.0.0/24"}},
		{"cap:ALL", []string{"cap:NET_RAW"}, []string{"privileged"}},
		{"volume-option:o", []string{"volume-option:o=a=b"}, []string{"volume-option:other=1"}},
		{"volume-option:o=a", []string{"volume-option:o=a"}, []string{"volume-option:o=a,b", "volume-option:o"}},
		{"url:https://a.test/x",
			[]string{"url:https://a.test/x", "url:https://u:p@A.test:443/x/y?q=1"},
			[]string{
				"url:https://a.test/xy", "url:http://a.test/x", "url:https://a.test:444/x", "url:https://a.test/x/../y",
				"url:https://a.test/x/%2e%2e/y", "url:https://a.test/x/..;/y", "url:https://a.test@b.test/x",
			}},
		{"url:https://a.test", []string{"url:https://a.test/x/../y"}, []string{"url:https://a.test.b.test/", "url:"}},
		{"nonsense", nil, []string{"nonsense", ""}},
	} {
		for _, needed := range c.allows {
			assert.True(t, confine.Allows([]string{c.grant}, needed), "%s should allow %s", c.grant, needed)
		}
		for _, needed := range c.refuses {
			assert.False(t, confine.Allows([]string{c.grant}, needed), "%s shouldn't allow %s", c.grant, needed)
		}
	}
}

func TestTheManualHasEveryKind(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/access.md")
	require.NoError(t, err)
	for _, k := range confine.Kinds {
		assert.Contains(t, string(page), "`"+k.Usage()+"`")
	}
}
