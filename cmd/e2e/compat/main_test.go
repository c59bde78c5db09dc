// Package compat tests the two promises to users of earlier releases.
//
// What a release has stored opens whole: testdata/releases has the files that its binary wrote. The tests read them
// without an agent or a leader's loop, so they start no task and contact no address. Wherever the time matters, the
// clock is set to when the files were written.
//
// Unchanged files plan no change: testdata/deployed has each example and Compose golden as a release has deployed it.
//
// The first change after an upgrade needs Docker, so TestFirstChangeAfterAnUpgrade and
// TestFirstChangeFromAnotherCheckout in cmd/e2e/hosts test it. Add each release to their list, releasesSince020.
//
// An unchanged call of the library plans no change either: testdata/library has its modules with scripts, as released.
//
// Nothing vanishes from the public surface: testdata/surface lists it, with defaults, exit codes and the columns of
// tables. Additions need no change there, but a new table or exit code needs a command in list-behavior.sh.
//
// At a release, in its checkout:
//
//	make build
//	cmd/e2e/compat/write-fixtures.sh COMMIT bin/orch
//	cmd/e2e/compat/write-deployed.sh COMMIT .
//	git archive -o cmd/e2e/compat/testdata/library/COMMIT.tar.gz COMMIT:playbooks/lib {postgres,mariadb}{.star,}
//	go test ./cmd/e2e/compat -rewrite
package compat

import (
	"os"
	"testing"

	"orch/cmd/e2e"
)

func TestMain(m *testing.M) { os.Exit(e2e.Main(m)) }
