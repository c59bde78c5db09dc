package bootstrap

import (
	"bytes"
	"context"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"orch/engine/state"
)

// setMark puts this binary's command set into its file, where another orch can find it without running the binary,
// which may be for another architecture. The set is the byte between the last two zeros.
var setMark = "\x00orch supports command set\x00" + string(rune(state.CommandSet)) + "\x00"

// commandSetOf returns the newest command set that a binary is known to support, or 0 if it shows none.
func commandSetOf(binary []byte) uint32 {
	// The prefix is cut from the mark, because a second literal would be in the binary too, and might be found first.
	prefix := []byte(setMark[:len(setMark)-2])
	if _, rest, found := bytes.Cut(binary, prefix); found && len(rest) >= 2 && rest[1] == 0 {
		return uint32(rest[0])
	}
	return unmarkedSetOf(binary)
}

// versionTimeout bounds how long a binary may take to print its version.
const versionTimeout = 10 * time.Second

// describe names a binary in an error: its path, and its version if that can be found out.
func (b *Binary) describe(ctx context.Context, arch string) string {
	version := b.build.String()
	if runtime.GOOS == "linux" && arch == runtime.GOARCH && b.CommandSet > 0 { // only run what is orch
		ctx, cancel := context.WithTimeout(ctx, versionTimeout)
		defer cancel()
		if out, err := exec.CommandContext(ctx, b.Path, "version").Output(); err == nil {
			version = strings.TrimPrefix(strings.TrimSpace(string(out)), "orch ")
		}
	}
	if version == "" {
		return b.Path
	}
	return "orch " + version + " (" + b.Path + ")"
}
