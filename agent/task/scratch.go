package task

import "strings"

// A scratch task works on a copy of a volume's data, in isolation. No engine has assigned it: see agent/backup/scratch.

const scratchPrefix = "_scratch/" // no stack has such a name

// DataVariable is the variable in which a scratch task finds the path of its data.
const DataVariable = "ORCH_BACKUP_DATA"

// ScratchID returns the id of a scratch task.
func ScratchID(name string) string { return scratchPrefix + name }

// IsScratch reports whether an id is that of a scratch task.
func IsScratch(id string) bool { return strings.HasPrefix(id, scratchPrefix) }
