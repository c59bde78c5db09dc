package together

import (
	"context"
	"errors"
	"flag"
	"math/rand/v2"
	"net"
	"os"
	"path"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/cmd/orch/language"
	"orch/engine/api"
	"orch/internal/child"
	"orch/internal/testseed"
)

var cases = flag.Int("cases", 40, "how many scripts the property draws")

const (
	maxLines      = 40 // of a script that is drawn
	shrinkTimeout = 30 * time.Second
)

// TestMain serves as the child processes of `orch lint` and `--keep`, and keeps `orch node rm` from looking up the
// hostnames of routes.
func TestMain(m *testing.M) {
	p := language.Program()
	child.Dispatch(child.Table{child.Eval: p.EvalMain, child.Check: p.CheckMain})
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("the simulation has no DNS")
	}}
	_, _ = net.LookupHost("shop.test") // creates the resolver's global channel outside of synctest
	debug.SetGCPercent(400)            // the cases keep little, and make much garbage
	m.Run()
}

// TestEveryRuleHolds is the property that the package's comment describes.
func TestEveryRuleHolds(t *testing.T) {
	r := testseed.Rand(t)
	clear(samples)
	defer logSamples(t)
	var replayed, recovered int
	defer func() { t.Logf("%d replays were committed by restores, and %d by recoveries", replayed, recovered) }()
	for i := range *cases {
		var script []string
		c := play(t, func(c *cluster) {
			c.checksViews = true
			d := newDrawer(rand.New(rand.NewPCG(r.Uint64(), 0)), c)
			if i%4 == 3 {
				d.favorHistories()
			}
			for n := 4 + d.IntN(maxLines-3); len(script) < n && c.fault == nil; {
				s := pick(d, d.steps...)
				if len(script) < 2 {
					s = deployment
				}
				script = append(script, d.line(s))
				_, _ = c.run(script[len(script)-1]) // the cluster may refuse it
			}
		})
		replayed += len(c.replays.ofStacks)
		recovered += c.replays.recoveries
		if c.fault != nil {
			script, c = shrink(t, script, c)
			t.Fatalf("%v\n\nThe script:\n%s\n\n%s", c.fault, strings.Join(script, "\n"), strings.Join(c.story, "\n"))
		}
	}
}

// TestScripts runs the scripts that have once broken a rule. A blank line separates two of them in a file.
func TestScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		for script := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
			t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
				c := replay(t, strings.Split(script, "\n"))
				t.Log(strings.Join(c.story, "\n"))
				require.NoError(t, c.fault)
			})
		}
	}
}

// A method can only change something if its policy has an audit entry.
func TestEveryMethodIsDrawnOrExempt(t *testing.T) {
	var changing, listed []string
	for procedure := range api.Methods() {
		if api.PolicyOf(procedure).GetAudit() != nil {
			changing = append(changing, path.Base(procedure))
		}
	}
	for _, s := range steps {
		if s.method != "" && !slices.Contains(listed, s.method) {
			listed = append(listed, s.method)
		}
	}
	for method := range exempt {
		listed = append(listed, method)
	}
	assert.ElementsMatch(t, changing, listed, "each method needs a line in either `steps` or `exempt`")
}

func TestStepsCallTheirMethods(t *testing.T) {
	for _, s := range steps {
		if s.method == "" {
			continue
		}
		synctest.Test(t, func(t *testing.T) {
			c := newCluster()
			for _, line := range []string{"deploy shop db backup report", "push team-pr", "wait 2h"} {
				_, err := c.run(line)
				require.NoError(t, err)
			}
			clear(c.called)
			d := newDrawer(rand.New(rand.NewPCG(1, 0)), c)
			for tries := 0; !c.called[s.method]; tries++ {
				output, _ := c.run(d.line(s))
				require.Less(t, tries, 20, "%q doesn't call %s: %s", s.pattern, s.method, output)
			}
		})
	}
}

// play runs a script in a new cluster, followed by the checks that end each case.
func play(t *testing.T, script func(*cluster)) (c *cluster) {
	synctest.Test(t, func(*testing.T) {
		c = newCluster()
		for _, part := range []func(*cluster){script, (*cluster).checkServices, (*cluster).checkNothingIsLeft} {
			if c.fault == nil {
				part(c)
			}
		}
	})
	return c
}

func replay(t *testing.T, script []string) *cluster {
	return play(t, func(c *cluster) {
		c.checksViews = true
		for _, line := range script {
			if c.fault == nil && !strings.HasPrefix(line, "#") {
				_, _ = c.run(line) // the cluster may refuse it
			}
		}
	})
}

// shrink drops the lines of a script, and then the features, without which it still breaks the same rule.
func shrink(t *testing.T, script []string, failed *cluster) ([]string, *cluster) {
	rule, _, _ := strings.Cut(failed.fault.Error(), ":")
	deadline := time.Now().Add(shrinkTimeout)
	try := func(from, to int, lines ...string) {
		if time.Now().After(deadline) {
			return
		}
		shorter := slices.Concat(script[:from], lines, script[to:])
		if c := replay(t, shorter); c.fault != nil && strings.HasPrefix(c.fault.Error(), rule) {
			script, failed = shorter, c
		}
	}
	for _, n := range []int{8, 3, 1, 1} {
		for i := len(script) - n; i >= 0; i -= n {
			try(i, i+n)
		}
	}
	for i, line := range slices.Clone(script) {
		if _, args, ok := strings.Cut(line, "deploy "); ok {
			for _, feature := range strings.Fields(args)[1:] {
				try(i, i+1, strings.TrimSpace(strings.Replace(script[i]+" ", " "+feature+" ", " ", 1)))
			}
		}
	}
	return script, failed
}
