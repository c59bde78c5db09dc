// Package restic runs the program restic, and is the only place that does. It uses what restic 0.14 has, and
// understands the output of newer versions. A call that returns nil has done all of its work: where restic exits with
// 0 after a failure, the call fails. No secret appears in arguments or errors. DESIGN.md has the reasons.
//
// All functions may be called concurrently, but only one caller at a time may make a repository's first backup.
//
// A target is a folder, a bucket or an SFTP server with several repositories. In a repository, packs are the files that
// hold the data, and the index says which pack has what. A gap is data that a snapshot needs and the index lacks.
package restic

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

// InstallHint says how a host gets restic.
const InstallHint = "run `orch bootstrap --install-restic`, or install the package restic (0.14 or newer), " +
	"as with `apt-get install restic`"

// DumpName is the name of the only file in the snapshot of a dump.
const DumpName = "dump"

// Errors for errors.Is.
var (
	ErrMissing       = errors.New("restic is not installed")
	ErrDamaged       = errors.New("the repository is damaged")
	ErrIndex         = errors.New("its index can't be rebuilt")
	ErrWrongPassword = errors.New("the repository was written with another recovery key")
	ErrNoFolder      = errors.New("the target's folder doesn't exist")
	ErrNoRepository  = errors.New("there is no repository")
	ErrKeyless       = errors.New("the repository has lost its config or its keys")
	ErrNoSnapshot    = errors.New("the repository doesn't have this backup")
	ErrLocked        = errors.New("the repository is locked")
	ErrStalled       = errors.New("the target doesn't answer")
)

// Access is what restic needs to reach a target.
type Access struct {
	Env      map[string]string // s3: credentials and region; see AccessKeyID
	CA       []byte            // s3: PEM; empty: the host's roots
	SSHKey   []byte            // sftp: private key, without a passphrase
	HostKeys string            // sftp: the server's lines of known_hosts
}

// Repository is one repository, with all that opens it.
type Repository struct {
	URL, Password string
	Access        Access
	CacheDir      string        // repositories may share it; empty: no cache
	StallTimeout  time.Duration // how long restic may go without progress; 0: 5 minutes
	LockTimeout   time.Duration // how long a call waits for a lock that is held; 0: 1 minute
	ReadOnly      bool          // calls that write fail, and the others take no lock
	RepairsIndex  bool          // Restore and Dump rebuild an index that is in their way
	HasBackups    bool          // the cluster lists backups in it, so it is never created
	IsAwaited     bool          // a person waits, so time matters more than memory; see Overlap
	// Retrying, if set, is told why restic repeats a request, and "" once it goes on. It must not block.
	Retrying func(why string)
}

// Progress counts bytes. Size is 0 if it is unknown.
type Progress struct{ Done, Size uint64 }

// Version returns the version of the host's restic, such as "0.14.0", or ErrMissing.
func Version(ctx context.Context) (string, error) {
	program, err := lookPath()
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, "version")
	cmd.Env, cmd.WaitDelay = hostEnv(), time.Second
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("cannot run `%s version`: %w", program, err)
	}
	return parseVersion(string(out))
}

// CanRestoreSparse reports whether the host's restic can do RestoreSparse.
func CanRestoreSparse(ctx context.Context) bool {
	version, err := Version(ctx)
	return err == nil && !strings.HasPrefix(version, "0.14.")
}

func parseVersion(out string) (string, error) {
	var major, minor int
	if _, err := fmt.Sscanf(out, "restic %d.%d", &major, &minor); err != nil {
		return "", fmt.Errorf("`restic version` printed %.80q, which is not a version", out)
	}
	version := strings.Fields(out)[1]
	if major == 0 && minor < 14 {
		return "", fmt.Errorf("%w in version 0.14 or newer, only in version %s", ErrMissing, version)
	}
	return version, nil
}

func lookPath() (string, error) {
	program, err := exec.LookPath("restic")
	if err != nil {
		return "", fmt.Errorf("%w: %s", ErrMissing, InstallHint)
	}
	return program, nil
}
