// Legacy: log entries from before 0.1.0 (5521930), for which Apply stores sentences.

package state

import (
	"fmt"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// storesPhrases is the command set since which rows have phrases in place of sentences.
const storesPhrases = 11

// sentences is what Apply writes for each code in entries before storesPhrases, byte for byte as the released engines
// do: an entry has to give the same rows on every engine. So this table is frozen, whatever package phrase displays.
var sentences = map[string]struct{ text, beforeSet5 string }{
	"aborted_by":          {text: "aborted by %s"},
	"as_before_release":   {text: "as before release %s"},
	"cancelled_by":        {text: "cancelled by %s"},
	"declared_again":      {"the service was declared again", "the service was declared anew"},
	"network_full":        {text: "network %q has no free address left in %s"},
	"never_started":       {"it never started: release %s failed", "it never began: release %s failed"},
	"newer_release":       {text: "a newer release came"},
	"paused_by":           {text: "paused by %s"},
	"release_rolled_back": {text: "release %s is rolled back"},
	"replaced_by_run_of":  {text: "replaced by a run that %s started"},
	"rollout_rolled_back": {"the rollout is rolled back", "the rollout is taken back"},
	"service_removed":     {text: "the service was removed"},
	"volume_abandoned":    {text: "started on an empty volume: the one on node %q was abandoned"},
	"draining": {
		"draining: no new connections, finishing in-flight ones",
		"drains: takes nothing new, goes on with what is in flight",
	},
}

// textOrPhrase returns the values for a pair of fields, such as Reason and ReasonPhrase. At most one of them is set:
// the text for a quoted message or an entry before storesPhrases, and otherwise the phrase.
func (w *writer) textOrPhrase(p *api.Phrase) (string, *api.Phrase) {
	if text, ok := phrase.Unquote(p); ok {
		return text, nil
	}
	old, existed := sentences[p.GetCode()]
	if w.set >= storesPhrases || !existed {
		return "", p
	}
	format := old.text
	if w.set < 5 && old.beforeSet5 != "" {
		format = old.beforeSet5
	}
	args := make([]any, len(p.Args))
	for i, arg := range p.Args {
		args[i] = arg
	}
	return fmt.Sprintf(format, args...), nil
}

// ForSet returns c as engines of a command set can apply it: with sentences if they don't know phrases.
func ForSet(c *api.Command, set uint32) *api.Command {
	if set < storesPhrases {
		return phrase.Worded(c)
	}
	return c
}
