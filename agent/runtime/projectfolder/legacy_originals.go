// Legacy: releases that 0.1.0 (3b560f2) has deployed.

package projectfolder

import "orch/engine/api"

// 0.1.0 filled a volume once, and delivered no edits. So its releases have not served the files that they declare, but
// the originals: what the volume had before its first delivery. A rollback to such a release brings those back.

// rememberOriginal is called with what a path has before a delivery changes it.
func (rec *record) rememberOriginal(name string, has file) {
	if _, isKnown := rec.Originals[name]; isKnown || !rec.RemembersOriginals {
		return
	}
	rec.Originals[name] = has
}

// originalFiles returns the files that a release of 0.1.0 has served. Only the changed ones have Content.
func (rec *record) originalFiles() map[string]file {
	files := map[string]file{}
	for name, version := range rec.Base {
		files[name] = file{File: version}
	}
	for name, original := range rec.Originals {
		if original.Digest == missing {
			delete(files, name)
		} else {
			files[name] = original
		}
	}
	return files
}

// neverDelivered returns the files that a release of 0.1.0 declares, and that have not reached the volume. Those that
// the rule allows count as conflicts, which engines describe as waiting for the next change.
func (c *comparison) neverDelivered(declared map[string]file) Held {
	held := Held{}
	for name, want := range declared {
		if want.Digest == c.record.Base[name].Digest || want.Digest == c.actual[name].Digest {
			continue
		}
		held[name] = api.HoldReason_HOLD_REASON_CONFLICT
		if want.isBinary() && c.isInData(name) {
			held[name] = api.HoldReason_HOLD_REASON_DATA
		}
	}
	return held
}
