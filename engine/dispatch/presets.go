package dispatch

import (
	"crypto/sha256"
	_ "embed"
	"fmt"
	"slices"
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

// currentPreset returns a command with the current script in place of one that postgres_dump() of @orch//database.star
// declares. Those are stored in releases and backups, so a correction in the library would change the plan of every
// playbook that uses them, and wouldn't reach a cluster that is restored from an older state. With keepPasswords, a
// load keeps the passwords that its task has given to roles.
func currentPreset(command []string, keepPasswords bool) []string {
	command = slices.Clone(command)
	for i, word := range command {
		switch fmt.Sprintf("%x", sha256.Sum256([]byte(word))) {
		case declaredDumpDigest:
			command[i] = postgresClient + postgresDump
		case declaredLoadDigest:
			command[i] = fmt.Sprintf("KEEP_PASSWORDS=%t\n", keepPasswords) + postgresClient + postgresLoad
		}
	}
	return command
}
