package sshexec

import (
	"encoding/base64"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/skeema/knownhosts"
	"golang.org/x/crypto/ssh"
)

// knownHosts holds the lines of the known_hosts files that the library can use, and those others that name one host.
type knownHosts struct {
	*knownhosts.HostKeyDB
	damaged     []damagedLine
	unsupported []unsupportedLine
}

// unsupportedLine has an unsupportedKey of the host, or of its certificate authority.
type unsupportedLine struct {
	place   string // file:line
	keyType string
}

type damagedLine struct {
	place   string // file:line
	revokes bool
}

// placeholderKey is a well-formed key. It stands in for a line's own, so that its host patterns can be matched.
const placeholderKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"

// readKnownHosts reads known_hosts files for a host, given as host:port. Like OpenSSH, the library skips the lines that
// are damaged or have a type of key that it doesn't know, but it doesn't say which.
func readKnownHosts(files []string, host string) (*knownHosts, error) {
	known := &knownHosts{}
	var all []string
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for i, line := range strings.Split(string(text), "\n") {
			all = append(all, line)
			fields := strings.Fields(line)
			// A line is "[@marker] HOSTS TYPE KEY", and at is the index of HOSTS.
			at := slices.IndexFunc(fields, func(field string) bool { return !strings.HasPrefix(field, "@") })
			if at < 0 || strings.HasPrefix(fields[0], "#") {
				continue
			}
			key := parseKey(fields[at+1:])
			isIntact := at <= 1 && key != nil
			_, isUnsupported := key.(unsupportedKey)
			if isIntact && !isUnsupported {
				continue
			}
			db, err := parseLines(fields[at] + " " + placeholderKey)
			if err != nil {
				return nil, err
			}
			if len(db.HostKeys(host)) == 0 {
				continue
			}
			place := fmt.Sprintf("%s:%d", file, i+1)
			revokes := fields[0] == "@revoked"
			if !isIntact {
				known.damaged = append(known.damaged, damagedLine{place, revokes})
			} else if !revokes { // A client that doesn't know a key's type can't accept that key anyway.
				known.unsupported = append(known.unsupported, unsupportedLine{place, key.Type()})
			}
		}
	}
	var err error
	if known.HostKeyDB, err = knownhosts.NewDB(files...); err != nil { // a file has only damaged lines
		known.HostKeyDB, err = parseLines(all...)
	}
	return known, err
}

// parseKey returns the public key in fields that start with its type and its base64 form, or nil if they are damaged.
func parseKey(fields []string) ssh.PublicKey {
	if len(fields) < 2 {
		return nil
	}
	blob, err := base64.StdEncoding.DecodeString(fields[1])
	if err != nil {
		return nil
	}
	var header struct { // Every key starts with its type (RFC 4253, section 6.6).
		Type string
		Rest []byte `ssh:"rest"`
	}
	if ssh.Unmarshal(blob, &header) != nil || header.Type != fields[0] {
		return nil
	}
	key, err := ssh.ParsePublicKey(blob)
	if err == nil {
		return key
	}
	if strings.Contains(err.Error(), "unknown key algorithm") { // The library has no value for this error.
		return unsupportedKey{header.Type, blob}
	}
	return nil
}

// unsupportedKey is a key of a type that Go's client doesn't know, but the system's ssh may.
type unsupportedKey struct {
	keyType string
	blob    []byte
}

func (k unsupportedKey) Type() string    { return k.keyType }
func (k unsupportedKey) Marshal() []byte { return k.blob }

func (k unsupportedKey) Verify([]byte, *ssh.Signature) error {
	return fmt.Errorf("cannot verify a signature of the type %q", k.keyType)
}

// hasKey reports whether the files have a key of a host, given as host:port, that some client can compare. An
// authority that the library knows doesn't count, because OpenSSH takes a host without a certificate for a new one.
func (k *knownHosts) hasKey(host string) bool {
	isPlain := func(key knownhosts.PublicKey) bool { return !key.Cert }
	return len(k.unsupported) > 0 || slices.ContainsFunc(k.HostKeys(host), isPlain)
}

// parseLines parses lines through a temporary file, as the library reads only files, which need a valid line.
func parseLines(lines ...string) (*knownhosts.HostKeyDB, error) {
	lines = append(lines, "placeholder.invalid "+placeholderKey)
	f, err := os.CreateTemp("", "orch-known-hosts-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	if _, err := f.WriteString(strings.Join(lines, "\n")); err != nil {
		return nil, err
	}
	return knownhosts.NewDB(f.Name())
}
