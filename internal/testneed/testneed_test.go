package testneed

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// verdict records how a test ends. Its methods end the calling goroutine, as in package testing.
type verdict struct {
	testing.TB
	text string
}

func (v *verdict) Skip(args ...any)  { v.text = "skip: " + fmt.Sprint(args...); runtime.Goexit() }
func (v *verdict) Fatal(args ...any) { v.text = "fail: " + fmt.Sprint(args...); runtime.Goexit() }

func TestVerdicts(t *testing.T) {
	const skip, fail = "skip: this test needs ", "fail: CI lacks what this test needs: "
	type row struct {
		need                      func(testing.TB)
		outside, ci, unprivileged string
	}
	rows := []row{
		{need: func(t testing.TB) { Programs(t, "sh"); That(t, "luck", nil); Machine(t, "a kernel", true) }},
		{func(t testing.TB) { Programs(t, "sh", "orch-none") },
			skip + "the program orch-none", fail + "the program orch-none", fail + "the program orch-none"},
		{func(t testing.TB) { That(t, "Docker", errors.New("refused")) },
			skip + "Docker: refused", fail + "Docker: refused", fail + "Docker: refused"},
		{func(t testing.TB) { Machine(t, "IPv6", false) }, skip + "IPv6", skip + "IPv6", skip + "IPv6"},
	}
	if os.Geteuid() == 0 {
		rows = append(rows, row{need: Root})
	} else {
		rows = append(rows, row{Root, skip + "root", fail + "root", skip + "root"})
	}
	for _, r := range rows {
		for ci, want := range map[string]string{"": r.outside, "true": r.ci, "unprivileged": r.unprivileged} {
			t.Setenv("CI", ci)
			v, ended := &verdict{TB: t}, make(chan struct{})
			go func() {
				defer close(ended)
				r.need(v)
			}()
			<-ended
			require.Equal(t, want, v.text, "CI=%s", ci)
		}
	}
}
