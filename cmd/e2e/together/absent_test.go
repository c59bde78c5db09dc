package together

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/state"
)

const spreadShop = "shop db uploads copies=one shared backup global report migrate"

// spreadSetup leaves the database on n2, the web servers with their uploads on n3, and old copies in the trash.
var spreadSetup = []string{
	"deploy " + spreadShop, "wait 1m", "orch volume move shop/data n2", "orch volume move shop/uploads n3",
	"orch backup run shop",
}

// troubles are what a cluster may already know when a command begins.
var troubles = map[string][]string{
	"n1 is down": {"down n1", "wait 3m"},
	"n2 is down": {"down n2", "wait 3m"},
	"n3 is down": {"down n3", "wait 3m"},
	"a canary waits": {
		"deploy " + spreadShop + " canary", "orch service update shop/web --image app:2 &", "wait 3m",
	},
}

// spreadNames replaces the placeholders of steps with what spreadSetup creates. One node and one volume are enough, as
// each node is down in turn.
var spreadNames = strings.NewReplacer(
	"--as VOLUME", "--as shop/copy", "VOLUME {|NODE|NODE", "shop/data {|n1|n1", pastTimes, "1s", " --detach", "",
	"PLAYBOOK", spreadShop+" tag=3", "STACK", "shop", "SERVICE", "shop/{web|db|monitor}", "ROLLOUT", "shop/web",
	"VOLUME", "shop/data", "COPY", "shop/data", "NODE", "n2", "drain --stop", "drain --stop --wait",
)

// everyCommand returns the commands of all steps, with each of their choices.
func everyCommand() (lines []string) {
	for _, s := range steps {
		if s.method != "" {
			pattern := strings.ReplaceAll(s.pattern, problemNames, "node_down NODE")
			lines = append(lines, expandChoices(spreadNames.Replace(pattern))...)
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

func expandChoices(pattern string) (lines []string) {
	group := choices.FindString(pattern)
	if group == "" {
		return []string{strings.Join(strings.Fields(pattern), " ")}
	}
	for choice := range strings.SplitSeq(strings.Trim(group, "{}"), "|") {
		lines = append(lines, expandChoices(strings.Replace(pattern, group, choice, 1))...)
	}
	return lines
}

// ending is how a command and the work that it has started end.
type ending string

const (
	endsWell      ending = "succeeds"
	endsAtOnce    ending = "is refused at once"
	endsInPart    ending = "names what it leaves out first, and does the rest"
	endsInOutage  ending = "does its work, and names a service that is down"
	endsInFailure ending = "fails later"
	endsNever     ending = "keeps waiting"
)

var partialBackup = regexp.MustCompile(`(?s)^orch: cannot back up .* is down.* is complete.* is incomplete`)

// outageAfterRelease is how a command ends whose release has succeeded while another service has no task.
var outageAfterRelease = regexp.MustCompile(
	`(?s)did not converge:.*, 0 of [1-9] ready.*\nRelease \d+ has succeeded, but service \w+ is waiting for node "n\d"`)

// endingOf runs a command, and waits for the release that it has started.
func (c *cluster) endingOf(line string) (ending, string) {
	const afterCommand = 30 * time.Second // which run lets pass
	start := c.Now
	before := c.State.View().Stack("shop").GetRelease()
	output, err := c.run(line)
	took := c.Now.Sub(start) - afterCommand
	number := c.State.View().Stack("shop").GetRelease()
	hasReleased := number > before
	// A new release takes over the canary, and a command that follows the stack then asks the operator to promote it.
	const promote = "orch rollout promote shop/web"
	asksToPromote := took >= patience && strings.Contains(output, "waiting for an operator: "+promote)
	if asksToPromote {
		c.expect(promote)
	}
	if hasReleased || asksToPromote {
		c.advance(patience)
		release := c.State.View().Release("shop", number)
		output += fmt.Sprintf("outcome of release %d: %q", number, release.Outcome)
		if release.Outcome == "" {
			return endsNever, output
		}
		if release.Outcome != api.OutcomeSucceeded {
			return endsInFailure, output
		}
	}
	switch {
	case err != nil && took <= time.Second:
		return endsAtOnce, output
	case err != nil && partialBackup.MatchString(output):
		return endsInPart, output
	case err != nil && outageAfterRelease.MatchString(output):
		return endsInOutage, output
	case err != nil:
		return endsInFailure, output
	case took >= patience && !asksToPromote:
		return endsNever, output
	}
	return endsWell, output
}

// inSpreadCluster calls do with a new cluster after spreadSetup and a trouble.
func inSpreadCluster(t *testing.T, trouble []string, do func(*cluster)) {
	var c *cluster
	synctest.Test(t, func(*testing.T) {
		c = newCluster()
		for _, line := range slices.Concat(spreadSetup, trouble) {
			c.expect(line)
		}
		do(c)
	})
	require.NoError(t, c.fault)
}

// rowsOfShop returns the rows that spreadSetup and the troubles are about. A row that changes gets another address.
func rowsOfShop(v state.View) []any {
	all := []any{v.Stack("shop")}
	for _, n := range v.Nodes() {
		all = append(all, n)
	}
	for _, svc := range v.Services() {
		all = append(all, svc, v.Rollout(svc.RolloutId))
	}
	for _, row := range v.Volumes() {
		all = append(all, row, len(backup.Unexpired(v, row.Id)))
	}
	return all
}

// trial is how one command has ended.
type trial struct {
	line   string
	ending ending
	output string
}

// tryEach runs each line in a cluster with a trouble. To save time, a cluster is used until a line changes the shop.
func tryEach(t *testing.T, trouble []string, lines ...string) (trials []trial) {
	for len(trials) < len(lines) {
		inSpreadCluster(t, trouble, func(c *cluster) {
			before := rowsOfShop(c.State.View())
			for _, line := range lines[len(trials):] {
				ending, output := c.endingOf(line)
				trials = append(trials, trial{line, ending, output})
				if !slices.Equal(before, rowsOfShop(c.State.View())) {
					return
				}
			}
		})
	}
	return trials
}

func TestKnownTroubleMakesNoCommandFailLate(t *testing.T) {
	for name, trouble := range troubles {
		t.Run(name, func(t *testing.T) {
			for _, got := range tryEach(t, trouble, everyCommand()...) {
				if slices.Contains([]ending{endsWell, endsAtOnce, endsInPart, endsInOutage}, got.ending) {
					continue
				}
				if healthy := tryEach(t, nil, got.line)[0]; got.ending != healthy.ending {
					t.Errorf("`%s` %s, but on a healthy cluster it %s:\n%s",
						got.line, got.ending, healthy.ending, got.output)
				}
			}
		})
	}
}
