package testhosts

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
)

// The releases of Debian from which hosts get their Docker.
const (
	currentRelease = "trixie"   // Debian 13, with Docker 26
	oldestRelease  = "bookworm" // Debian 12, with Docker 20.10, the oldest that orch supports
)

// otherDocker is an environment variable: a folder with a dockerd and its programs, for hosts to use instead of
// Debian 13's.
const otherDocker = "ORCH_HOSTS_PATH"

// dockerCache has the unpacked packages. Hosts see the machine's /var, but not its home folders.
const dockerCache = "/var/cache/orch-test"

// unpacking keeps parallel tests from downloading the same packages.
var unpacking sync.Mutex

// findDocker returns the folder with the Docker of a set. It downloads the packages when they are first needed.
func findDocker(ctx context.Context, o Options) (string, error) {
	if o.OldestDocker {
		return unpackDocker(ctx, oldestRelease)
	}
	if folder := os.Getenv(otherDocker); folder != "" {
		return folder, nil
	}
	return unpackDocker(ctx, currentRelease)
}

func unpackDocker(ctx context.Context, release string) (programs string, err error) {
	script := aptScript + dockerScript
	sum := sha256.Sum256([]byte(script))
	folder := filepath.Join(dockerCache, fmt.Sprintf("docker-%s-%x", release, sum[:6]))

	unpacking.Lock()
	defer unpacking.Unlock()
	if _, err := os.Stat(folder); err != nil {
		if err := run(exec.CommandContext(ctx, "sh", "-ec", script, "sh", release, folder)); err != nil {
			return "", fmt.Errorf("cannot get the Docker of Debian %s: %w", release, err)
		}
	}
	return filepath.Join(folder, "programs"), nil
}
