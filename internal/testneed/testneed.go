// Package testneed is the one place where tests are skipped. A test is only skipped if the machine lacks something,
// such as a program or a right, and the message names it. A case that doesn't apply is left out or returns instead.
// Only tests may import the package.
//
// If $CI is set, whatever .ci/setup provides is required, and a test that lacks it fails. CI=unprivileged is for a run
// that lacks root on purpose.
package testneed

import (
	"os"
	"os/exec"
	"testing"
)

// Root requires that the test runs as root.
func Root(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		lacks(t, "root", os.Getenv("CI") != "unprivileged")
	}
}

// Programs requires programs that are in $PATH.
func Programs(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			lacks(t, "the program "+name, true)
		}
	}
}

// That requires something else that CI provides, such as "a Docker daemon". err is the result of trying it.
func That(t testing.TB, what string, err error) {
	t.Helper()
	if err != nil {
		lacks(t, what+": "+err.Error(), true)
	}
}

// Machine requires something that CI can't provide on every machine, such as "a kernel with WireGuard". A test that
// lacks it is skipped in CI, too.
func Machine(t testing.TB, what string, has bool) {
	t.Helper()
	if !has {
		lacks(t, what, false)
	}
}

// Time marks a test that takes seconds, and that `go test -short` therefore leaves out.
func Time(t testing.TB) {
	t.Helper()
	if testing.Short() {
		lacks(t, "more time than -short allows", false)
	}
}

func lacks(t testing.TB, what string, isInCI bool) {
	t.Helper()
	if isInCI && os.Getenv("CI") != "" {
		t.Fatal("CI lacks what this test needs: " + what)
	}
	t.Skip("this test needs " + what)
}
