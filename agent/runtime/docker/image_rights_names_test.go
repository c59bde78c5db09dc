package docker

import (
	"strings"
	"testing"
)

func TestMayRun(t *testing.T) {
	const stored = "localhost/orch/image:ab"
	for _, c := range []struct {
		ref, names string
		may        bool
	}{
		{"abcdef", "", false}, {"abcdef", "redis:8", true}, {"abcdef", "localhost/orch/build:x", false},
		{"orch/image:ab", stored, false}, {"docker.io/library/redis", stored + " redis:latest", true},
		{"docker.io/" + stored, stored, false}, {"index.docker.io/" + stored, stored, false},
	} {
		if got := mayRun(c.ref, strings.Fields(c.names), nil); got != c.may {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
