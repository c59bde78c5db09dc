// Legacy: engines up to 0.2.0 send the warnings about a restore only as text.

package web

import (
	"orch/engine/api"
	"orch/internal/lazyregexp"
)

// legacyFlagHint matches the end of a warning that offers another backup.
var legacyFlagHint = lazyregexp.New("[:;] `--backup (\\w+)` chooses it( anyway)?$")

func legacyRestoreWarnings(texts []string) (all []*api.RestoreWarning) {
	for _, text := range texts {
		w := &api.RestoreWarning{Text: legacyFlagHint.ReplaceAllString(text, "")}
		if hint := legacyFlagHint.FindStringSubmatch(text); hint != nil {
			w.OtherBackup = hint[1]
		}
		all = append(all, w)
	}
	return all
}
