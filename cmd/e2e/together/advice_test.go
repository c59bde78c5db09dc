package together

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"orch/internal/testseed"
)

// troubleSteps are added to the cases about advice, of which a healthy cluster gives little.
var troubleSteps = []step{
	{"", 40, "wait {2m|6m|6m|30m}"},
	{"", 30, "{down|down|down|wipe} NODE"},
	{"UpdateNode", 30, "orch node {drain|drain --wait|drain --volumes|pause} NODE"},
	{"DeleteNode", 20, "orch node rm NODE"},
	{"MoveVolume", 10, "orch volume move VOLUME {|NODE} --detach"},
	{"RestoreVolume", 20, "orch volume {restore STACK|restore VOLUME|recover VOLUME|recover --from NODE}"},
	{"AbandonVolume", 10, "orch volume {abandon|undelete|purge} COPY"},
}

// TestAdviceWorks follows all the advice that random scripts meet. Following one piece changes the cluster, so each
// gets a cluster of its own.
func TestAdviceWorks(t *testing.T) {
	r := testseed.Rand(t)
	followed := 0
	for range max(*cases/4, 1) { // each case branches into many scripts
		for _, script := range drawAdvice(t, rand.New(rand.NewPCG(r.Uint64(), 0))) {
			followed++
			if c := runLines(t, script); c.fault != nil {
				script, c = shrink(t, script, c)
				t.Fatalf("%v\n\nThe script:\n%s\n\n%s",
					c.fault, strings.Join(script, "\n"), strings.Join(c.story, "\n"))
			}
		}
	}
	t.Logf("followed %d pieces of advice", followed)
}

// drawAdvice draws a script. For each piece of advice on its way, it returns the lines so far, and one that follows the
// advice. If the script itself breaks a rule, it is returned as well.
func drawAdvice(t *testing.T, r *rand.Rand) (scripts [][]string) {
	synctest.Test(t, func(*testing.T) {
		c := newCluster()
		d := newDrawer(r, c)
		for _, s := range troubleSteps {
			d.steps = append(d.steps, slices.Repeat([]step{s}, s.weight)...)
		}
		var script []string
		isTried := map[string]bool{}
		branch := func(lines []string, source, command string) {
			line := "follow " + source + " => " + command
			// Advice that has worked may go stale, so some of it is tried again.
			if !isTried[line] || d.IntN(4) == 0 {
				scripts = append(scripts, append(slices.Clone(lines), line))
			}
			isTried[line] = true
		}
		for i := range 4 + d.IntN(maxLines/2) {
			s := pick(d, d.steps...)
			if i < 2 {
				s = deployment
			}
			line := strings.TrimPrefix(d.line(s), team+": ") // advice is tried with an admin's rights
			output, _ := c.run(line)                         // the cluster may refuse it
			for _, command := range refusableIn(output) {
				branch(script, strings.TrimSuffix(line, " &"), command)
			}
			script = append(script, line)
			for _, f := range c.allFindings() {
				for _, command := range commandsOf(f) {
					branch(script, "doctor", command)
				}
			}
			if c.fault != nil {
				scripts = append(scripts, script)
				return
			}
		}
	})
	return scripts
}

// runLines runs a script in a new cluster, without the checks that end a case.
func runLines(t *testing.T, script []string) (c *cluster) {
	synctest.Test(t, func(*testing.T) {
		c = newCluster()
		for _, line := range script {
			_, _ = c.run(line) // the cluster may refuse it
		}
	})
	return c
}
