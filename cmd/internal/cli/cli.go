// Package cli has what all commands share: arguments, confirmations, output and exit codes.
package cli

import (
	"orch/cmd/internal/version"
)

// Version is the version of this program, with its commit.
var Version = version.Current().String()
