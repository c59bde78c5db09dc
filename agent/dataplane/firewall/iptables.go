package firewall

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// backend is one of the two implementations of iptables. Their rules are separate, and a packet has to pass both.
type backend struct {
	program string
	label   string // in the output of `iptables --version`
	// revision returns a value that changes with the backend's rules, or "" if it lacks the table.
	revision func(table string) (string, error)
}

var (
	legacy   = backend{"iptables-legacy", "(legacy)", legacyRevision}
	backends = []backend{{"iptables-nft", "(nf_tables)", nftRevision}, legacy}
)

// iptables keeps orch's chains in each backend that is in use. The zero value is ready.
type iptables struct {
	want     []chain
	verified map[string]string // the revision at which the chains were found as wanted, by backend
}

// sync writes the chains unless they are up to date. It runs iptables only if they or the host's rules have changed.
func (t *iptables) sync(want []chain) error {
	ctx, cancel := context.WithTimeout(context.Background(), changeTimeout)
	defer cancel()
	if !slices.EqualFunc(t.want, want, func(a, b chain) bool { return slices.Equal(a.rules, b.rules) }) {
		t.want = want
		t.verified = map[string]string{}
	}
	var all []error
	for _, b := range backends {
		if err := t.syncBackend(ctx, b, want); err != nil {
			all = append(all, fmt.Errorf("cannot add orch's rules with %s: %w", b.program, err))
		}
	}
	return errors.Join(all...)
}

func (t *iptables) syncBackend(ctx context.Context, b backend, want []chain) error {
	revision, err := b.revision("filter")
	if err != nil {
		return err
	}
	if revision == "" || revision == t.verified[b.program] {
		return nil // the backend isn't in use, or its rules haven't changed
	}
	written, err := t.write(ctx, b, want)
	// A write changes the revision. Reading that again here could also cover another program's change, such as a flush
	// of orch's chains. So only a revision at which nothing had to be written counts as verified.
	if err == nil && !written {
		t.verified[b.program] = revision
	}
	return err
}

// write changes the chains in one step, and reports whether they differed.
func (t *iptables) write(ctx context.Context, b backend, want []chain) (written bool, err error) {
	program := b.find(ctx)
	if program == "" {
		return false, nil // a table without its program isn't the host's firewall; Explain names one that drops
	}
	listed, err := run(ctx, "", program, "--wait", "-S")
	if err != nil {
		return false, err
	}
	commands := changes(listed, want)
	if len(commands) == 0 {
		return false, nil
	}
	_, err = run(ctx, "*filter\n"+strings.Join(commands, "\n")+"\nCOMMIT\n", program+"-restore", "--wait", "--noflush")
	return true, err
}

// find returns the path of the backend's program, or "" if it isn't installed. Where a distribution has only one
// backend, its program may just be called iptables.
func (b backend) find(ctx context.Context) string {
	if path := lookPath(b.program); path != "" {
		return path
	}
	path := lookPath("iptables")
	if path == "" {
		return ""
	}
	version, _ := run(ctx, "", path, "--version") // if it fails, so does the next command, which says why
	if !strings.Contains(version, "(") {
		version += "(legacy)" // before 1.8, there was no other
	}
	if !strings.Contains(version, b.label) {
		return ""
	}
	return path
}

// lookPath also searches the folders of system programs, which the PATH of a cron job or of su lacks.
func lookPath(program string) string {
	for _, dir := range []string{"", "/usr/sbin", "/sbin"} {
		if path, err := exec.LookPath(filepath.Join(dir, program)); err == nil {
			return path
		}
	}
	return ""
}

// run returns the output of a program.
func run(ctx context.Context, input, program string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, strings.Join(strings.Fields(stderr.String()), " "))
	}
	return string(out), nil
}
