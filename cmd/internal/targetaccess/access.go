// Package targetaccess reads the credentials of a backup target from flags and the environment.
package targetaccess

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"

	"orch/cmd/internal/sshexec"
	"orch/internal/restic"
	"orch/internal/sizelimit"
)

// maxCredentialFile is the size of a target's private key or CA certificates.
const maxCredentialFile = 256 << 10

// Flags name the files with a target's credentials.
type Flags struct{ ca, sshKey, knownHosts string }

// Add adds the flags to a command's.
func (f *Flags) Add(flags *pflag.FlagSet) {
	flags.StringVar(&f.ca, "cacert", "", "S3: verify the server with the CA certificate in this `file`")
	flags.StringVar(&f.sshKey, "ssh-key", "", "SFTP: log in with the private key in this `file`")
	flags.StringVar(&f.knownHosts, "known-hosts", "",
		"SFTP: read the host key from this `file`, not ~/.ssh/known_hosts")
}

// Read returns the credentials for a location. What the user hasn't given comes from an earlier key file, if that is
// for the same server.
func (f Flags) Read(ctx context.Context, l restic.Location, before restic.KeyFile) (a restic.Access, err error) {
	old, invalid := restic.ParseURL(before.URL)
	if invalid == nil && isSameServer(old, l) {
		a = before.Access
	}
	switch {
	case f.ca != "" && l.Kind != restic.S3:
		return a, errors.New("--cacert is only for S3 targets")
	case f.sshKey+f.knownHosts != "" && l.Kind != restic.SFTP:
		return a, errors.New("--ssh-key and --known-hosts are only for SFTP targets")
	case l.Kind == restic.S3:
		err = f.readS3(&a)
	case l.Kind == restic.SFTP:
		err = f.readSFTP(ctx, l, &a)
	}
	return a, cmp.Or(err, l.Check(a))
}

func isSameServer(a, b restic.Location) bool {
	return a.Kind == b.Kind && a.Host == b.Host && a.Port == b.Port
}

func (f Flags) readS3(a *restic.Access) (err error) {
	env := map[string]string{}
	maps.Copy(env, a.Env)
	value := func(name string) string { return strings.TrimSpace(os.Getenv(name)) }
	if id, secret := value(restic.AccessKeyID), value(restic.SecretAccessKey); id+secret != "" {
		if value("AWS_SESSION_TOKEN") != "" {
			return errors.New("AWS_SESSION_TOKEN is set, so these credentials will expire, and backups would stop: " +
				"use an access key that lasts, and unset the token")
		}
		env[restic.AccessKeyID], env[restic.SecretAccessKey] = id, secret
	}
	if region := value(restic.Region); region != "" {
		env[restic.Region] = region
	}
	a.Env = env
	if f.ca == "" {
		return nil
	}
	a.CA, err = readCredential(f.ca)
	if err == nil && !x509.NewCertPool().AppendCertsFromPEM(a.CA) {
		return fmt.Errorf("%s has no certificate in the PEM format", f.ca)
	}
	return err
}

func (f Flags) readSFTP(ctx context.Context, l restic.Location, a *restic.Access) (err error) {
	if f.sshKey != "" {
		if a.SSHKey, err = readCredential(f.sshKey); err != nil {
			return err
		}
		if err := sshexec.CheckUnattendedKey(a.SSHKey); err != nil {
			return fmt.Errorf("cannot use %s: %w; `ssh-keygen -t ed25519 -N '' -f backup_key` creates a suitable key",
				f.sshKey, err)
		}
	}
	// The host keys of an earlier key file stay, unless the user names others. Read reports a missing private key.
	needsHostKeys := f.knownHosts != "" || a.HostKeys == ""
	if len(a.SSHKey) > 0 && needsHostKeys {
		a.HostKeys, err = knownHostKeys(ctx, l, f.knownHosts)
	}
	return err
}

func readCredential(path string) ([]byte, error) {
	text, err := sizelimit.Limit{Max: maxCredentialFile, Hint: "it is not a key or a certificate"}.ReadText(path)
	return append(bytes.TrimSpace(text), '\n'), err
}

// knownHostKeys returns the server's lines of a known_hosts file, or else of the user's.
func knownHostKeys(ctx context.Context, l restic.Location, file string) (string, error) {
	files := []string{file}
	if file == "" {
		home, _ := os.UserHomeDir()
		files = []string{filepath.Join(home, ".ssh", "known_hosts"), "/etc/ssh/ssh_known_hosts"}
	}
	name, scan := strings.ToLower(l.Host), l.Host
	if l.Port != "" && l.Port != "22" {
		name, scan = "["+name+"]:"+l.Port, "-p "+l.Port+" "+l.Host
	}
	var found string
	for _, path := range files {
		text, err := sizelimit.Text.ReadFile(path) // ssh-keygen couldn't open a pipe of this process
		if err != nil && file != "" {
			return "", err
		}
		// ssh-keygen knows hashed names and patterns. It fails if the host is missing.
		search := exec.CommandContext(ctx, "ssh-keygen", "-F", name, "-f", "/dev/stdin")
		search.Stdin = bytes.NewReader(text)
		out, err := search.Output()
		if errors.Is(err, exec.ErrNotFound) {
			return "", errors.New("cannot look up the server's host key without ssh-keygen: install OpenSSH's client")
		}
		for line := range strings.Lines(string(out)) {
			line = strings.TrimSpace(line)
			if line != "" && line[0] != '#' {
				found += line + "\n"
			}
		}
	}
	if found == "" {
		return "", fmt.Errorf("%s has no host key for %s: run `ssh-keyscan %s >host_keys`, "+
			"compare `ssh-keygen -lf host_keys` with the server's fingerprint, and pass --known-hosts host_keys",
			files[0], name, scan)
	}
	return found, nil
}
