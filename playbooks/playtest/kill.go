package playtest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"orch/engine/control/rollout"
	"orch/engine/simulate"
	"orch/internal/lazyregexp"
)

// killEvery simulates the release again for each of its ops and each step of a move, with the leader killed
// there, and returns an error if the result differs.
func killEvery(ctx context.Context, play *simulate.Play, steady *simulate.World, played *simulate.Played) error {
	want := comparableEnding(played)
	compare := func(again *simulate.Play, where string) error {
		got, err := again.Run(ctx, steady)
		if err != nil {
			return fmt.Errorf("with the leader killed at %s: %w", where, err)
		}
		if have := comparableEnding(got); have != want {
			return fmt.Errorf("with the leader killed at %s the result was different:\n%s",
				where, difference(have, want))
		}
		return nil
	}
	for _, service := range slices.Sorted(maps.Keys(played.Services)) {
		for i, op := range played.Services[service].Ops {
			again := *play
			again.Kill = func(s string, n int) bool { return s == service && n == i }
			if err := compare(&again, fmt.Sprintf("op %d of %s (%s)", i, service, rollout.Text(op.Op))); err != nil {
				return err
			}
		}
	}
	for i, move := range played.Moves {
		for _, step := range move.Steps {
			again := *play
			again.KillMove = func(n int, s string) bool { return n == i && s == step }
			if err := compare(&again, fmt.Sprintf("step %s of the move of %s", step, move.Volumes[0])); err != nil {
				return err
			}
		}
	}
	return nil
}

var (
	instant = lazyregexp.New(`\d{4}-\d\d-\d\dT[0-9:]+Z`)
	counted = lazyregexp.New(`(\w+ [\d.e-]+( after [\d.e-]+)?( s)?,? )+of \d+( and \d+)? requests`)
	watched = lazyregexp.New(`the new version (failed \d+ of|got no requests) .*`)
)

// comparableEnding returns the result of a simulation without the times and the numbers of
// requests in its reasons, which differ after a time without a leader.
func comparableEnding(p *simulate.Played) string {
	text := watched.ReplaceAllString(instant.ReplaceAllString(p.Ending(), "(time)"), "(requests)")
	return counted.ReplaceAllString(text, "(requests)")
}

// difference returns the first lines that differ.
func difference(got, want string) string {
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	line := func(all []string, i int) string {
		if i < len(all) && all[i] != "" {
			return strings.TrimSpace(all[i])
		}
		return "nothing more"
	}
	for i := range max(len(g), len(w)) {
		if line(g, i) != line(w, i) {
			return "    with it:     " + line(g, i) + "\n    without it:  " + line(w, i)
		}
	}
	return ""
}
