package eval

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/spec"
	"orch/engine/volume/place"
)

func webWith(arguments string) string {
	return `stack("s", services = [service("web", image = "x", ` + arguments + ")])\n"
}

// Lint finds the same warnings in a playbook's text as a plan does in its result. Users' tests see none.
func TestCopiesInSketches(t *testing.T) {
	for arguments, want := range map[string]int{
		`mounts = [mount("a", "/a"), bind("/srv", "/b"), tmpfs("/c")]`:          2,
		`mounts = [mount(volume("a", shared = True), "/a")]`:                    1,
		`mounts = [mount(volume("a", copies = "one"), "/a"), mount("b", "/b")]`: 0,
		`mounts = [bind("/srv", "/a", copies = "per_node"), mount("b", "/b")]`:  1,
		`mounts = [mount("a-" + task.slot, "/a")]`:                              0,
		`mounts = [mount("a", "/a", read_only = True)]`:                         0,
		`mounts = [mount(volume("a", options = {"type": "nfs"}), "/a")]`:        0,
		`mounts = [bind("/srv", "/a", pin = False)]`:                            0,
		`mounts = [mount("a", "/a")], constraints = ["node.hostname == n1"]`:    0,
	} {
		text, path := webWith("replicas = 3, "+arguments), filepath.Join(t.TempDir(), "s.star")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		require.Len(t, place.GroupsOf(Sketch(path)).Warnings(nil), want, arguments)
		r, err := evalText(t, text, nil)
		require.NoError(t, err)
		require.Len(t, place.GroupsOf(r.Spec).Warnings(nil), want, arguments)
		require.Empty(t, r.Warnings)
	}
}

func TestCopiesChangeNoVersion(t *testing.T) {
	versions := map[string]bool{}
	for _, copies := range []string{`copies = None`, `copies = "one"`, `copies = "per_node"`} {
		mounts := `mounts = [mount(volume("a", ` + copies + `), "/a"), bind("/srv", "/b", ` + copies + `)]`
		r, err := evalText(t, webWith(mounts), nil)
		require.NoError(t, err)
		versions[spec.Version(r.Spec.Services[0].Task)] = true
	}
	require.Len(t, versions, 1)
}

func TestCopiesThatAreRefused(t *testing.T) {
	for want, arguments := range map[string]string{
		`"one" or "per_node"`: `mounts = [mount(volume("a", copies = 1), "/a")]`,
		"has no effect":       `mounts = [mount(volume("a", copies = "one", pin = False), "/a")]`,
		"depends on the node": `mounts = [mount(volume("a-" + task.node, copies = "one"), "/a")]`,
		"the global service":  `mode = "global", mounts = [bind("/srv", "/a", copies = "one")]`,
		"in another mount":    `mounts = [bind("/srv", "/a", copies = "one"), bind("/srv", "/b", copies = "per_node")]`,
	} {
		_, err := evalText(t, webWith(arguments), nil)
		require.ErrorContains(t, err, want)
	}
}
