// Package restictest has backup targets for tests: an S3 server that can be made to fail, and an SFTP server.
package restictest

import (
	"os/exec"
	"testing"

	"orch/internal/testneed"
)

// Need skips the test with -short, or if restic is missing. If CI is set, a missing restic fails the test.
func Need(t testing.TB) {
	t.Helper()
	testneed.Time(t)
	testneed.Programs(t, "restic")
}

// needProgram returns the path of a program, which may be one for administrators.
func needProgram(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		path, err = exec.LookPath("/usr/sbin/" + name)
	}
	testneed.That(t, "the program "+name, err)
	return path
}
