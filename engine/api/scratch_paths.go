package api

import (
	"path"
	"regexp"
)

// Folders below /tmp and most caches aren't listed, because some images keep data there, as in /tmp/kafka-logs.
var scratchPath = regexp.MustCompile(`^((/var)?/tmp|(/var)?/run(/.*)?|/var/lock|/var/cache/nginx|/dev/shm)$`)

// IsScratchPath reports whether programs expect the files at a path to be gone after a restart.
func IsScratchPath(p string) bool { return scratchPath.MatchString(path.Clean(p)) }
