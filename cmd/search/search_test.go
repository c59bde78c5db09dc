package main

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/internal/testneed"
)

const sample = "./testdata/sample"

func TestDiscover(t *testing.T) {
	found := func(pkg, pattern string) map[string]scope {
		all, err := discover([]string{pkg}, regexp.MustCompile(pattern))
		require.NoError(t, err)
		scopes := map[string]scope{}
		for _, p := range all {
			scopes[p.name] = p.scope
		}
		return scopes
	}
	require.Equal(t, map[string]scope{
		"TestHolds": onePackage, "TestSkips": onePackage, "TestFailsWithRapid": onePackage, "TestPanics": onePackage,
		"TestHangs": onePackage,
	}, found(sample, ""))
	require.Equal(t, map[string]scope{"TestNeverSilentlyEmpty": simulatedEngine},
		found("orch/engine/simulate/simtest", "Silently|Transcripts"))
	require.Equal(t, map[string]scope{"TestEveryRuleHolds": wholeProduct, "TestAdviceWorks": wholeProduct},
		found("orch/cmd/e2e/together", "EveryRuleHolds|AdviceWorks"))
}

func TestTimeIsShared(t *testing.T) {
	all := []*property{{scope: wholeProduct}, {scope: simulatedEngine}, {scope: simulatedEngine}, {}, {}}
	took := map[*property]time.Duration{}
	for i, p := range all {
		took[p] = time.Duration(i+1) * time.Second
	}
	for total := time.Duration(0); total < 1600*time.Second; {
		p := next(all, 1, false)
		p.started, p.finished, p.spent, total = p.started+1, p.finished+1, p.spent+took[p], total+took[p]
	}
	for i, want := range []int{800, 300, 300, 100, 100} {
		require.InDelta(t, want, all[i].spent.Seconds(), 6)
	}
}

func TestWholeProductHasHalfOfTheWorkersFromTheStart(t *testing.T) {
	for _, workers := range []int{2, 16} {
		var all []*property
		for range 20 {
			all = append(all, &property{scope: onePackage}, &property{scope: simulatedEngine})
		}
		whole := &property{scope: wholeProduct}
		all = append(all, whole)
		for range workers {
			next(all, workers, false).started++
		}
		require.Equal(t, workers/2, whole.running())
	}
}

func TestNext(t *testing.T) {
	fresh, running, slow := &property{}, &property{started: 1}, &property{started: 1, finished: 1, spent: time.Hour}
	require.Same(t, fresh, next([]*property{slow, fresh}, 2, true), "each one runs")
	require.Nil(t, next([]*property{slow}, 2, true))
	require.Same(t, slow, next([]*property{running, slow}, 2, false), "a hang takes one core")
	require.Same(t, running, next([]*property{running}, 2, false), "a single property takes all cores")
	require.Nil(t, next([]*property{{started: 1, isSkipped: true}, {started: 1, failed: enoughFailures}}, 2, false))
}

func TestInvalidArguments(t *testing.T) {
	for args, want := range map[string]string{
		"-minutes=soon": "invalid minutes", "-minutes=0": "invalid minutes", "-minutes=-1": "invalid minutes",
		"-minutes=30m": "invalid minutes", "-minutes=": "invalid minutes", "-timeout=0": "invalid -timeout",
		"-run=(": "invalid -run", "./missing": "cannot list", "-run=Ordinary " + sample: "no property matches",
	} {
		require.ErrorContains(t, run(strings.Fields(args), nil, nil), want, args)
	}
}

// terminal presses Ctrl-C whenever it shows one of some texts.
type terminal struct {
	strings.Builder
	interruptAt []string
	interrupts  chan os.Signal
}

func (t *terminal) Write(text []byte) (int, error) {
	if len(t.interruptAt) > 0 && strings.Contains(string(text), t.interruptAt[0]) {
		t.interruptAt = t.interruptAt[1:]
		t.interrupts <- os.Interrupt
	}
	return t.Builder.Write(text)
}

// searchSample runs the program, and checks that it only leaves the output of failures behind.
func searchSample(t *testing.T, args string, interruptAt ...string) (string, error) {
	testneed.Time(t)
	t.Setenv("TMPDIR", t.TempDir())
	t.Setenv("RAPID_SEED", "1")
	out := &terminal{interruptAt: interruptAt, interrupts: make(chan os.Signal, 2)}
	result := run(append(strings.Fields(args), sample), out, out.interrupts)
	left, err := os.ReadDir(os.TempDir())
	require.NoError(t, err)
	require.Len(t, left, strings.Count(out.String(), "  Output: "))
	require.NoDirExists(t, sample+"/testdata")
	return out.String(), result
}

func TestPrintedCommandRepeatsTheFailure(t *testing.T) {
	for _, args := range []string{"-run=Rapid", "-run=Panics", "-run=Hangs -timeout=2s"} {
		out, err := searchSample(t, "-minutes=0.00001 "+args)
		require.ErrorIs(t, err, errFound, out)
		require.NotContains(t, out, "RAPID_SEED=1 ")
		printed := regexp.MustCompile("Output: (.*)\n  Repeat: (.*)").FindStringSubmatch(out)
		first, err := os.ReadFile(printed[1])
		require.NoError(t, err)
		drew := regexp.MustCompile(`drew \d+\n`).Find(first)
		require.NotEmpty(t, drew, "%s", first)
		again, err := exec.Command("sh", "-c", printed[2]).CombinedOutput()
		require.Error(t, err)
		require.Contains(t, string(again), string(drew))
		require.NotRegexp(t, "failed after [1-9]", string(again))
	}
}

func TestNothingFound(t *testing.T) {
	out, err := searchSample(t, "-minutes=0.001 -run=Holds|Skips")
	require.NoError(t, err)
	require.Regexp(t, `TestHolds\n.*TestSkips \(skipped\)\n\n0 of \d+ runs failed`, out)
}

func TestInterruptPrintsWhatWasFound(t *testing.T) {
	out, err := searchSample(t, "-run=Holds|Panics", "Repeat:")
	require.ErrorIs(t, err, errFound)
	require.Regexp(t, `runs failed.\nRAPID_SEED=.*TestPanics`, out)
}

func TestSecondInterruptKills(t *testing.T) {
	out, err := searchSample(t, "-run=Hangs", "Searching", "Ctrl-C again")
	require.NoError(t, err)
	require.Contains(t, out, "0 of 0 runs failed")
}
