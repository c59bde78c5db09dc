package api

import (
	"path"

	"orch/internal/lazyregexp"
)

// Folders below /tmp and most caches aren't listed, because some images keep data there, as in /tmp/kafka-logs.
var scratchPath = lazyregexp.New(`^((/var)?/tmp|(/var)?/run(/.*)?|/var/lock|/var/cache/nginx|/dev/shm)$`)

// IsScratchPath reports whether programs expect the files at a path to be gone after a restart.
func IsScratchPath(p string) bool { return scratchPath.MatchString(path.Clean(p)) }
