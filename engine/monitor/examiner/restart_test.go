package examiner_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestTheRestartAfterAPlannedOutageIsPlanned(t *testing.T) {
	const drained = "site:web 2m start:3m drain-stop 30s "
	for steps, raisesAlarm := range map[string]bool{
		drained + "activate 10m":                              false,
		drained + "down 2m up activate 10m":                   false,
		drained + "errors 10s activate 2m errors 5m":          false, // no request shows that the site works again
		drained + "activate 1m errors 1m crash:api 50s":       false,
		drained + "errors 10s activate 5m errors 90s":         true,
		drained + "crash:db start:0s activate 2m":             true,
		drained + "activate 4m crash:db 2m":                   true,
		drained + "slow:db.1 activate 17m":                    true,
		"site:web 2m start:3m docker-down 30s docker-up 150s": true,
	} {
		t.Run(steps, func(t *testing.T) {
			events := play(t, steps)
			for _, stack := range []string{"", "shop"} {
				require.Equal(t, raisesAlarm, slices.Contains(sent(events, stack), api.ProblemRaised))
			}
		})
	}
}

func TestAServiceThatStaysDownAfterALongDrainGetsItsOwnAlarm(t *testing.T) {
	events := play(t, "site:web 2m drain-stop 20m slow:db.1 activate 3m")
	require.ElementsMatch(t, []string{api.ProblemRaised, api.ProblemEnded, api.ProblemRaised}, sent(events, ""))
}
