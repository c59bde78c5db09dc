// Package keyfiles recognizes the files with keys that orch writes for an operator, and encrypts the one among them
// that is a backup. It goes by their formats, so they may have any name. Its functions may be called from any
// goroutine.
package keyfiles

import (
	"bytes"

	"orch/cmd/internal/clients"
	"orch/internal/restic"
)

// PEMHead starts the key that `orch operator add --pem` writes. Readers of PEM skip such text (RFC 7468, section 2).
const PEMHead = "# The key of an orch operator.\n"

// HeadSize is how many bytes from the start of a file IsOwn needs.
const HeadSize = 64 << 10

// IsOwn reports whether a file is a recovery key, an operator's context or key, or a backup of a cluster.
func IsOwn(content []byte) bool {
	if bytes.HasPrefix(content, []byte(BackupStart)) || bytes.HasPrefix(content, []byte(PEMHead)) {
		return true
	}
	head := content[:min(len(content), HeadSize)]
	return isRecoveryKey(head) || isContext(head)
}

func isRecoveryKey(content []byte) bool {
	if !bytes.Contains(content, []byte("ORCH-")) { // a build asks about each file, and parsing takes longer
		return false
	}
	_, err := restic.ParseKeyFile(content)
	return err == nil
}

func isContext(content []byte) bool {
	if !bytes.Contains(content, []byte(`"credentials"`)) { // as in isRecoveryKey
		return false
	}
	_, err := clients.ParseContext("", content)
	return err == nil
}
