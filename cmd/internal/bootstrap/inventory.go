package bootstrap

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"orch/cmd/internal/sshexec"
	"orch/engine/api"
	"orch/internal/shellwords"
	"orch/internal/sizelimit"
	"orch/internal/span"
	"orch/internal/textfile"
)

// Host is one line of an inventory.
type Host struct {
	Line   string // the text, without its comment
	Source string // file:line

	sshexec.Destination

	Role   string // engine | agent; empty: see AssignRoles
	Name   string // of the node; empty: the host's own
	Labels map[string]string
	Addr   string // where other hosts reach it; empty: the address that SSH came in by
	// Public is where operators and clients reach it; nil: see publicAddress.
	Public *api.PublicAddress
}

// String returns the host's name in messages.
func (h *Host) String() string { return cmp.Or(h.Name, h.Address) }

// maxDepth is how deep inventories may include one another.
const maxDepth = 10

// Read reads an inventory: a file of lines, a program whose output is such
// lines, or "-" for stdin. A line is
//
//	[user@]host[:port] [role=engine|worker] [name=N] [label.K=V] [key=FILE]
//	    [jump=HOST,…] [addr=IP] [public=IP|none] [hostkey=SHA256:…]
//
// or @FILE, which includes another inventory, relative to this one. A # starts
// a comment; quotes keep spaces, as in a shell. The error names every invalid
// line with its file and number.
func Read(ctx context.Context, path string, stdin io.Reader) ([]*Host, error) {
	r := &reader{ctx: ctx, stdin: stdin}
	hosts := r.file(path, "", 0)
	if len(r.errs) == 0 && len(hosts) == 0 {
		return nil, fmt.Errorf("%s names no host: write one per line, [user@]host [role=engine|worker] [name=…]", path)
	}
	return hosts, errors.Join(r.errs...)
}

type reader struct {
	ctx   context.Context
	stdin io.Reader
	errs  []error
}

func (r *reader) fail(source, format string, args ...any) {
	r.errs = append(r.errs, fmt.Errorf("%s: %w", source, fmt.Errorf(format, args...)))
}

// file reads one inventory; from is the line that includes it, or "".
func (r *reader) file(path, from string, depth int) []*Host {
	from = cmp.Or(from, path)
	text, err := r.content(path)
	if err == nil {
		text, err = textfile.Lenient(text)
	}
	switch {
	case err != nil:
		r.fail(from, "cannot read the inventory: %w", err)
		return nil
	case depth > maxDepth:
		r.fail(from, "%s is included %d deep: does it include itself?", path, depth)
		return nil
	}
	var hosts []*Host
	for i, line := range strings.Split(string(text), "\n") {
		source := fmt.Sprintf("%s:%d", path, i+1)
		words, end, err := shellwords.Split(line)
		switch {
		case err != nil:
			r.fail(source, "%w", err)
		case len(words) == 0:
			continue // a blank line or a comment
		case strings.HasPrefix(words[0], "@"):
			hosts = append(hosts, r.include(words, path, source, depth)...)
		default:
			hosts = append(hosts, r.host(words, line[:end], source))
		}
	}
	return hosts
}

// include returns the hosts of a line @FILE in the inventory at path.
func (r *reader) include(words []string, path, source string, depth int) []*Host {
	if len(words) > 1 {
		r.fail(source, "%q after an include: give each host its own keys, in %s", words[1], words[0][1:])
	}
	included := words[0][1:]
	if path != "-" && !filepath.IsAbs(included) {
		included = filepath.Join(filepath.Dir(path), included)
	}
	return r.file(included, source, depth+1)
}

// host returns the host of a line, and records its errors.
func (r *reader) host(words []string, line, source string) *Host {
	h, errs := parseHost(words)
	// The words must be valid text, except for the key's file, whose name may have any bytes. A wrong encoding
	// replaces the other errors, because it is their likely cause.
	withoutKeyFile := strings.Replace(strings.Join(words, " "), h.Key, "", 1)
	if bad, ok := errors.AsType[*textfile.Error](textfile.Check([]byte(withoutKeyFile))); ok {
		errs = []error{errors.New(bad.Text)}
	}
	h.Source = source
	h.Line = strings.TrimSpace(line)
	for _, err := range errs {
		r.fail(source, "%w", err)
	}
	return h
}

// content returns a file's content or, if it is a program, its output.
func (r *reader) content(path string) ([]byte, error) {
	if path == "-" {
		return sizelimit.Text.Read("standard input", r.stdin)
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.IsDir() {
		return nil, fmt.Errorf("%s is a folder", path)
	}
	// A pipe can only be read once, so isProgram must not look into it. The mode alone isn't enough, because some file
	// systems show every file as executable.
	isExecutable := info.Mode().IsRegular() && info.Mode()&0o111 != 0
	if !isExecutable || !isProgram(path) {
		return sizelimit.Text.ReadFile(path)
	}
	path, err = filepath.Abs(path) // or a plain name would be looked up in $PATH
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.ctx, inventoryTimeout)
	defer cancel()
	out, stderr, err := sizelimit.Text.Output(exec.CommandContext(ctx, path))
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("it didn't finish within %s", span.Format(inventoryTimeout))
	}
	if err != nil {
		text := strings.TrimSpace(string(stderr))
		return nil, fmt.Errorf("%s ran and failed: %w%s", path, err, colon(text[strings.LastIndexByte(text, '\n')+1:]))
	}
	return out, nil
}

// inventoryTimeout is how long the program that prints an inventory may run.
const inventoryTimeout = 10 * time.Minute

// isProgram reports whether a file starts like a script or a Linux binary.
func isProgram(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	start := make([]byte, 4)
	_, _ = io.ReadFull(f, start) // a shorter file leaves zeros
	return bytes.HasPrefix(start, []byte("#!")) || bytes.Equal(start, []byte("\x7fELF"))
}

// isIP reports whether an address is an IP and not a name.
func isIP(address string) bool { return net.ParseIP(strings.Trim(address, "[]")) != nil }
