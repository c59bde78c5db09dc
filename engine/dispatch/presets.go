package dispatch

import (
	"crypto/sha256"
	_ "embed"
	"fmt"
	"slices"

	"orch/engine/spec"
)

var (
	//go:embed postgres/client.sh
	postgresClient string
	//go:embed postgres/dump.sh
	postgresDump string
	//go:embed postgres/load.sh
	postgresLoad string
)

// The SHA-256 digests of the scripts that postgres_dump() declares.
const (
	declaredDumpDigest = "683353a80f877b924e81c1febd78f90b343038b55fdb5c769b5d2d4349c15c43"
	declaredLoadDigest = "ad9dbb39c2ee0d066a581027c346bacc661f33df66107cf908986d9b05617175"
)

type presetOptions struct {
	keepPasswords bool // loading a dump doesn't overwrite the passwords that the task has given to the database's roles
}

// currentPreset returns a command in which the scripts of postgres_dump() from @orch//database.star are replaced with
// their current versions, which are embedded above. It recognizes them by their digests or, in a default backup, by
// their names, and leaves other words alone.
//
// The scripts can't be corrected in the library, because they are stored in releases and backups. A correction there
// would change the plan of every playbook that uses them, and wouldn't reach a cluster that is restored from an older
// state.
func currentPreset(command []string, options presetOptions) []string {
	command = slices.Clone(command)
	for i, word := range command {
		switch digest := fmt.Sprintf("%x", sha256.Sum256([]byte(word))); {
		case digest == declaredDumpDigest, word == spec.PostgresDumpScript:
			command[i] = postgresClient + postgresDump
		case digest == declaredLoadDigest, word == spec.PostgresLoadScript:
			command[i] = fmt.Sprintf("KEEP_PASSWORDS=%t\n", options.keepPasswords) + postgresClient + postgresLoad
		}
	}
	return command
}
