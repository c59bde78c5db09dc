package sockets

import (
	"strings"
	"testing"
)

func TestProgramNames(t *testing.T) {
	for _, c := range [][3]string{
		{"nginx", "nginx: master", "nginx"},
		{"systemd-resolve", "/lib/systemd/systemd-resolved", "systemd-resolved"},
		{"exe", "/usr/bin/orch orch-proxy /var/lib/orch", "orch-proxy"},
		{"exe", "/usr/bin/orch daemon", "orch"},
	} {
		if got := programName(c[0], strings.Fields(c[1])); got != c[2] {
			t.Errorf("%q: got %q", c, got)
		}
	}
}
