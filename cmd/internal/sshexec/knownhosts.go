package sshexec

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/skeema/knownhosts"
	"golang.org/x/crypto/ssh"
)

// knownHosts holds the valid lines of the known_hosts files, and the damaged lines that name one host.
type knownHosts struct {
	*knownhosts.HostKeyDB
	damaged []damagedLine
}

type damagedLine struct {
	place   string // file:line
	revokes bool
}

// placeholderKey is a well-formed key. It completes a damaged line, so that its host patterns can be matched.
const placeholderKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"

// readKnownHosts reads known_hosts files for a host, given as host:port. Like OpenSSH, the library skips damaged lines,
// but it doesn't say which.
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
			isIntact := at <= 1 && isKey(fields[at+1:])
			if isIntact {
				continue
			}
			db, err := parseLines(fields[at] + " " + placeholderKey)
			if err != nil {
				return nil, err
			}
			if len(db.HostKeys(host)) > 0 {
				place := fmt.Sprintf("%s:%d", file, i+1)
				known.damaged = append(known.damaged, damagedLine{place, fields[0] == "@revoked"})
			}
		}
	}
	var err error
	if known.HostKeyDB, err = knownhosts.NewDB(files...); err != nil { // a file has only damaged lines
		known.HostKeyDB, err = parseLines(all...)
	}
	return known, err
}

// isKey reports whether fields start with the type of a public key, and a key of that type.
func isKey(fields []string) bool {
	if len(fields) < 2 {
		return false
	}
	key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(fields[0] + " " + fields[1]))
	return err == nil && key.Type() == fields[0]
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
