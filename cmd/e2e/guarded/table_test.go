package guarded

import (
	"flag"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/agent/symptom"
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/internal/testneed"
	"orch/internal/testseed"
	"orch/internal/traffic"
)

var releases = flag.Int("releases", 3, "how many releases each cell of the table has")

// rates are the columns of the table, in requests per second.
var rates = []float64{1.0 / 60, 0.1, 1, 50}

// fault is a row of the table.
type fault struct {
	name   string
	inject func(*site)
	isBad  bool // the new version is to blame
	check  func(*testing.T, cell)
}

var faults = []fault{
	{"Everything fails", everythingFails, true, checkCaughtWithin(10)},
	{"All but the first page fails", deepPagesFail, true, checkCaughtWithin(20)},
	{"One in ten fails", oneInTenFails, true, checkRolledBackIfBusy},
	{"One replica fails", oneReplicaFails, true, checkRolledBackIfBusy},
	{"Everything hangs", everythingHangs, true, checkCaught},
	{"Long polls", longPolls, false, checkUnnoticed},
	{"A URL is always broken", brokenURL, false, checkUnnoticed},
	{"A client repeats five URLs", repeatingClient, false, checkUnnoticed},
	{"Bursts", bursts, false, checkKept},
	{"A node is silent", silentNode, false, checkUnnoticed},
	{"The database is down", databaseOutage, false, checkKept},
	{"An external database is down", outsideOutage, false, checkKeptUnlessQuiet},
}

// cell counts what has become of the releases with one rate and fault.
type cell struct {
	policy     *api.RolloutPolicy
	rate       float64
	rolledBack int
	maxFailed  int // requests, in a release that was rolled back

	// These count the releases that were kept.
	untested int // too few requests have come, which guarded says
	alarmed  int // doctor has reported failing requests
	marked   int

	markedAfterRecheck int // although the watch had compared both versions again
}

func TestRatesAndFaults(t *testing.T) {
	testneed.Time(t)
	t.Run("default", func(t *testing.T) { testRatesAndFaults(t, defaultPolicy(api.OrderStartFirst)) })
	t.Run("guarded", func(t *testing.T) {
		testRatesAndFaults(t, &api.RolloutPolicy{Strategy: guarded, ParamsJson: "{}"})
	})
}

func testRatesAndFaults(t *testing.T, policy *api.RolloutPolicy) {
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			random := testseed.Rand(t)
			row := "| " + f.name + " |"
			for _, rate := range rates {
				c := cell{policy: policy, rate: rate}
				for range *releases {
					c.addRelease(newSite(t, random, rate), f)
				}
				f.check(t, c)
				row += fmt.Sprintf(" %d / %d / %d", c.rolledBack, c.alarmed, c.marked)
				if f.isBad && c.rolledBack > 0 {
					row += fmt.Sprintf(" (%d)", c.maxFailed)
				}
				row += " |"
			}
			t.Log(row)
		})
	}
}

func (c *cell) addRelease(s *site, f fault) {
	s.policy = c.policy
	f.inject(s)
	s.warmUp()
	r := s.release()
	if r.Outcome != api.OutcomeSucceeded {
		require.Equal(s.t, api.OutcomeRolledBack, r.Outcome)
		c.rolledBack++
		c.maxFailed = max(c.maxFailed, s.failed)
		return
	}
	saysUntested := strings.Contains(rollout.LastWatch(r), "untested")
	if (saysUntested || c.isDefault()) && s.failed < traffic.Telling {
		c.untested++
	}
	s.tick = symptom.Interval // nothing happens more often now
	if f.isBad {
		end := s.world.Now.Add(30 * time.Minute)
		s.runUntil(func() bool { return s.failed >= traffic.Telling || s.world.Now.After(end) })
		s.run(traffic.HangTime + symptom.Interval)
	} else {
		s.run(2 * time.Minute)
	}
	if s.hasAlarmed {
		c.alarmed++
	}
	if f.isBad && !s.isMarked() {
		s.run(time.Minute) // the review waits for the database's health check
	}
	if s.isMarked() {
		c.marked++
	}
	hasRechecked := func(op *api.Op) bool { return op.Watch.GetRecheckReason() != "" }
	if s.isMarked() && slices.ContainsFunc(r.Journal, hasRechecked) {
		c.markedAfterRecheck++
	}
}

func (c *cell) isDefault() bool { return c.policy.Strategy != guarded }

// maxMistakes returns how many releases of a cell may be misjudged: 5 in 1,000.
func maxMistakes() int { return int(math.Ceil(float64(*releases) * 5 / 1000)) }

func checkCaught(t *testing.T, c cell) {
	kept := *releases - c.rolledBack
	assert.Equal(t, [3]int{kept, kept, kept}, [3]int{c.untested, c.alarmed, c.marked}, "%+v", c)
}

func checkCaughtWithin(failedRequests int) func(*testing.T, cell) {
	return func(t *testing.T, c cell) {
		checkCaught(t, c)
		assert.LessOrEqual(t, c.maxFailed, failedRequests, "%+v", c)
	}
}

func checkRolledBackIfBusy(t *testing.T, c cell) {
	if c.rate >= 50 {
		assert.LessOrEqual(t, *releases-c.rolledBack, maxMistakes(), "%+v", c)
	}
}

func checkKept(t *testing.T, c cell) {
	assert.LessOrEqual(t, c.rolledBack, maxMistakes(), "%+v", c)
	assert.LessOrEqual(t, c.marked, maxMistakes(), "%+v", c)
}

func checkUnnoticed(t *testing.T, c cell) {
	checkKept(t, c)
	assert.LessOrEqual(t, c.alarmed, maxMistakes(), "%+v", c)
}

// checkKeptUnlessQuiet is for a fault that only requests to the old version can tell from a bad release.
func checkKeptUnlessQuiet(t *testing.T, c cell) {
	if c.rate >= 1 || c.isDefault() {
		assert.LessOrEqual(t, c.rolledBack, maxMistakes(), "%+v", c)
		// An outage that starts in the last moments of the standby gets no recheck, so it may mark the release.
		assert.LessOrEqual(t, c.markedAfterRecheck, maxMistakes(), "%+v", c)
	}
}
