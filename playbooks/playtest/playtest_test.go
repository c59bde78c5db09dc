package playtest

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"orch/playbooks/eval"
)

// The library's tests also serve as its manual: each strategy has some, also with
// leaders that die, and together they cover all of its lines. The exceptions only pass on
// the failure of an op. A simulation can't fail every op, so eval's TestLibraryStops does.
func TestLibrary(t *testing.T) {
	passed := map[string]bool{}
	cover := &eval.Coverage{}
	err := Run(t.Context(), []string{"../lib"}, Options{Cover: cover, MaxTime: unhurried}, func(r Result) {
		if !r.OK() {
			t.Errorf("%s %s: %v", r.File, r.Test, r.Err)
		}
		passed[r.Test] = true
	})
	if err != nil || len(passed) != 140 {
		t.Errorf("%d tests, %v", len(passed), err)
	}
	for _, s := range []string{
		"rolling_survives_its", "canary_survives_its", "blue_green_survives_its", "progressive_survives_its",
		"one_zone_at_a_time_survives_its", "rings_survive_their", "all_at_once_survives_its",
		"weighted_canary_survives_its", "dark_launch_survives_its", "databases_survive_their",
	} {
		if !passed["test_"+s+"_leaders"] {
			t.Errorf("there is no test_%s_leaders", s)
		}
	}
	files := cover.Files()
	for _, name := range []string{"rollout", "traffic", "database", "scaling"} {
		if !slices.ContainsFunc(files, func(f eval.CoveredFile) bool { return f.File == "@orch//"+name+".star" }) {
			t.Errorf("%s isn't covered: %v", name, files)
		}
	}
	passesOnFailure := regexp.MustCompile(`^( +if not \w+\.ok:)? +return ([a-z]+|.*\.reason\)*)$`)
	for _, f := range files {
		for _, m := range f.Missed {
			if !passesOnFailure.MatchString(strings.Join(m.Text, "")) {
				t.Errorf("no test reaches %s: %v", f.File, m)
			}
		}
	}
}

// Each test_* of testdata/fail_test.star must fail at a place and with a text.
func TestFailuresSayWhatAndWhere(t *testing.T) {
	want := map[string]string{
		"test_builtin":   `service has no parameter "imag"`,
		"test_decode":    `yaml: line 2: mapping key "a" already defined`,
		"test_contains":  `t.contains: "c" is not in ["a", "b"]`,
		"test_eq":        "t.eq: got 1, want 2",
		"test_fails":     "t.fails: the function didn't fail",
		"test_fails_not": "t.fails: the error doesn't match \"x\": no",
		"test_no_such":   `the plan has no service "wob"; did you mean "web"?`,
		"test_outside":   "outside the root",
		"test_plan":      `did you mean "port"?`,
		"test_keyword":   `t.plan has no parameter "parms"; did you mean "params"?`,
		"test_missing":   "t.eq needs want",
		"test_named":     "t.eq takes only got and want by position",
		"test_not_text":  "t.plan: path must be a string, not 1 (int)",
		"test_true":      "t.true: got []",
	}
	failing(t, "fail_test.star", want)
}

// failing runs a file of testdata whose tests fail as wanted, by name.
func failing(t *testing.T, file string, want map[string]string) {
	t.Helper()
	err := Run(t.Context(), []string{filepath.Join("testdata", file)}, Options{MaxTime: unhurried}, func(r Result) {
		text, ok := want[r.Test]
		if strings.Contains(r.Failure, "reported") {
			t.Errorf("%s: the cause is reported twice: %s", r.Test, r.Failure)
		}
		if !ok || r.Err == nil || !strings.Contains(r.Failure, text) || !strings.Contains(r.Failure, file+":") {
			t.Errorf("%s: want %q, got %v", r.Test, text, r.Err)
		}
		delete(want, r.Test)
	})
	if err != nil || len(want) > 0 {
		t.Errorf("left: %v, %v", want, err)
	}
}
