package docker

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// The cases follow Docker's daemon/libnetwork/internal/resolvconf/resolvconf.go.
func TestSearchLine(t *testing.T) {
	for _, tc := range []struct {
		own        []string
		host, want string
	}{
		{nil, "nameserver 127.0.0.53\nsearch .\n", ""}, // systemd-resolved without search domains
		{nil, "search a.test . b.test\n", "search a.test b.test\n"},
		{nil, "search a.test\nsearch .\n", ""},
		{nil, "search a.test\nsearch\tb.test\n# search c.test\nsearch\n", "search b.test\n"},
		{nil, "search a.test\ndomain b.test", "search b.test\n"},
		{nil, "", ""},
		{[]string{"."}, "search a.test\n", ""},
		{[]string{"b.test", "."}, "search a.test\n", "search b.test\n"},
	} {
		assert.Equal(t, tc.want, searchLine(tc.own, tc.host), "%q on a host with %q", tc.own, tc.host)
	}
}
