package state

import (
	"cmp"
	"testing"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// Entries of older command sets store what the released engines store. Never change these texts.
func TestSentencesAreFrozen(t *testing.T) {
	all := []struct {
		phrase     *api.Phrase
		set10      string
		beforeSet5 string
	}{
		{phrase.AbortedBy("ann"), "aborted by ann", ""},
		{phrase.AsBeforeRelease(3), "as before release 3", ""},
		{phrase.CancelledBy("ann"), "cancelled by ann", ""},
		{phrase.DeclaredAgain, "the service was declared again", "the service was declared anew"},
		{phrase.NetworkFull("a", "10.1.0.0/29"), `network "a" has no free address left in 10.1.0.0/29`, ""},
		{phrase.NeverStarted(3), "it never started: release 3 failed", "it never began: release 3 failed"},
		{phrase.NewerRelease, "a newer release came", ""},
		{phrase.PausedBy("ann"), "paused by ann", ""},
		{phrase.ReleaseRolledBack(3), "release 3 is rolled back", ""},
		{phrase.ReplacedByRunOf("ann"), "replaced by a run that ann started", ""},
		{phrase.RolloutRolledBack, "the rollout is rolled back", "the rollout is taken back"},
		{phrase.ServiceRemoved, "the service was removed", ""},
		{phrase.VolumeAbandoned("n1"), `started on an empty volume: the one on node "n1" was abandoned`, ""},
		{
			phrase.Draining, "draining: no new connections, finishing in-flight ones",
			"drains: takes nothing new, goes on with what is in flight",
		},
	}
	if len(all) != len(sentences) {
		t.Errorf("%d sentences, want %d: the released engines write no others", len(sentences), len(all))
	}
	for _, c := range all {
		for set, want := range map[uint32]string{4: cmp.Or(c.beforeSet5, c.set10), 5: c.set10, 10: c.set10} {
			if text, p := (&writer{set: set}).textOrPhrase(c.phrase); text != want || p != nil {
				t.Errorf("set %d stores %q and %v, want %q", set, text, p, want)
			}
		}
		if text, p := (&writer{set: 11}).textOrPhrase(c.phrase); text != "" || p != c.phrase {
			t.Errorf("set 11 stores %q and %v, want %v", text, p, c.phrase)
		}
	}
}

// A command may bring a code that this engine doesn't know, or a quotation.
func TestStoredIsTotal(t *testing.T) {
	newer := &api.Phrase{Code: "of_a_newer_engine", Args: []string{"a"}}
	for _, set := range []uint32{10, 11} {
		w := &writer{set: set}
		if text, p := w.textOrPhrase(newer); text != "" || p != newer {
			t.Errorf("set %d stores %q and %v", set, text, p)
		}
		if text, p := w.textOrPhrase(phrase.Quote("exit 1")); text != "exit 1" || p != nil {
			t.Errorf("set %d stores a quotation as %q and %v", set, text, p)
		}
		if text, p := w.textOrPhrase(nil); text != "" || p != nil {
			t.Errorf("set %d stores no reason as %q and %v", set, text, p)
		}
	}
}
