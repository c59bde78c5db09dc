package phrase

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"orch/engine/api"
)

// Every code has a wording that shows all of its operands.
func TestWordings(t *testing.T) {
	for code, w := range wordings {
		if !regexp.MustCompile(`^[a-z]+(_[a-z]+)*$`).MatchString(code) || code == quoted || code == noNodeFits {
			t.Errorf("invalid code %q", code)
		}
		if n := len(w.formats); n != 1 && n != 2 {
			t.Errorf("%s has %d wordings, want one, or also its plural", code, n)
			continue
		}
		p := &api.Phrase{Code: code}
		for i := range w.args + w.parts {
			if operand := fmt.Sprintf("<%d>", i); i < w.args {
				p.Args = append(p.Args, operand)
			} else {
				p.Parts = append(p.Parts, Quote(operand))
			}
		}
		for _, plural := range []bool{false, true} {
			got := text(p, plural)
			if got == "" || strings.Contains(got, "%!") {
				t.Errorf("%s reads %q", code, got)
			}
			for i := range w.args + w.parts {
				if !strings.Contains(got, fmt.Sprintf("<%d>", i)) {
					t.Errorf("%s reads %q, without operand %d", code, got, i)
				}
			}
		}
	}
}

func TestText(t *testing.T) {
	for want, p := range map[string]*api.Phrase{
		"":                                   nil,
		"100% of %s":                         Quote("100% of %s"),
		"paused by 100%":                     PausedBy("100%"),
		"it could not start within 1m30s":    StartedTooLate(90 * time.Second),
		"web: ":                              StepFailed("web", nil),
		"scale a 1 -> 2, b 3 -> 0":           Scale(And(And(nil, Replicas("a", 1, 2)), Replicas("b", 3, 0))),
		`node "a" is drained: it is running`: Because(NodeDrained("a"), JobRunning),

		"no node fits: 2 nodes lack cpus (need 0.5), 1 node is down": NoNodeFits([]Misfit{
			{2, LacksCPUs(0.5)}, {1, IsDown},
		}),

		// What an older engine has stored, with fewer operands than today's code for the same wait.
		"volume \"shop/copy\" has no data, because `orch volume restore shop/data --as shop/copy` didn't finish": {
			Code: "awaits_unfilled_volume", Args: []string{"shop/copy", "shop/data --as shop/copy"},
		},

		// What a newer engine may store.
		"volume moves": {Code: "volume_moves"},
		"volume moves (data, b): paused by me": {
			Code: "volume_moves", Args: []string{"data", "b"}, Parts: []*api.Phrase{PausedBy("me")},
		},
		"paused by (me, 5m0s)": {Code: "paused_by", Args: []string{"me", "5m0s"}},
		"no node fits: 2 nodes has no tpu (4)": NoNodeFits([]Misfit{
			{2, &api.Phrase{Code: "has_no_tpu", Args: []string{"4"}}},
		}),
	} {
		if got := Text(p); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// Rows of older versions have sentences.
func TestStoredSentences(t *testing.T) {
	old := &api.Wait{Reason: "paused by me"}
	if got := Reason(old); got != old.Reason {
		t.Errorf("it reads %q", got)
	}
	if !Same(ReasonOf(old), PausedBy("me")) || Same(ReasonOf(old), PausedBy("you")) || Same(ReasonOf(old), nil) {
		t.Error("a sentence is the same as the phrase that reads like it, and no other")
	}
	if Same(NodeDown("a"), NodeDown("b")) || Same(Scale(Run), Scale(RunKeep)) || !Same(Scale(Run), Scale(Run)) {
		t.Error("phrases are compared by all of their operands")
	}
	for cause, want := range map[string]string{"run": Run.Code, "run --keep": RunKeep.Code, "restart web": quoted} {
		if r := (&api.Release{Cause: cause}); CauseOf(r).Code != want || Cause(r) != cause {
			t.Errorf("%q is %v, and reads %q", cause, CauseOf(r), Cause(r))
		}
	}
}
