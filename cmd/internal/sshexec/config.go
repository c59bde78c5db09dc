package sshexec

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kevinburke/ssh_config"

	"orch/internal/lazyregexp"
	"orch/internal/shellwords"
)

// target is a destination with its settings from ssh's configuration.
type target struct {
	alias          string // its name in the configuration
	user           string
	host           string
	port           int
	keyAlias       string // HostKeyAlias: its name in known_hosts
	identities     []string
	identitiesOnly bool     // IdentitiesOnly: no other keys of the agent
	agent          string   // ssh-agent's socket; empty: none
	known          []string // known_hosts files; new keys go to the first
	acceptNew      bool
	hashKnown      bool     // HashKnownHosts: hash the names of new entries
	jumps          []string // [user@]host[:port]
	timeout        time.Duration
	alive          time.Duration // between keepalives
	hostKey        string        // the only one to accept; empty: known_hosts decides
	unsupported    string        // why only the system's ssh can reach it; empty: Go's client can
}

func (t *target) address() string { return net.JoinHostPort(t.host, strconv.Itoa(t.port)) }

const defaultPort = 22

// configuration is the user's file and the system's; the values of the first
// win. It doesn't change once it is read, so parallel dials can share it.
type configuration struct {
	files        []*ssh_config.Config
	parseFailure string // why Go's parser can't read a file; empty: it can
	// keychain is set on macOS, whose ssh can take the passphrases of keys from the keychain.
	keychain bool
}

// readConfiguration reads file, or, if that is empty, ~/.ssh/config and
// /etc/ssh/ssh_config.
func readConfiguration(file string) (*configuration, error) {
	paths := []string{file}
	if file == "" {
		paths = []string{expand("~/.ssh/config"), "/etc/ssh/ssh_config"}
	}
	c := &configuration{keychain: runtime.GOOS == "darwin"}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if errors.Is(err, os.ErrNotExist) && file == "" {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read ssh's configuration: %w", err)
		}
		parsed, err := ssh_config.DecodeBytes(hideNumberSigns(text))
		if err != nil {
			c.parseFailure = fmt.Sprintf("Go's client can't read %s: %v", path, err)
			continue
		}
		c.files = append(c.files, parsed)
	}
	return c, nil
}

// hiddenNumberSign stands for a # while the parser has the text. No value can contain this character.
const hiddenNumberSign = "\x00"

var word = lazyregexp.New(`\S+`)

// hideNumberSigns replaces each # inside a word, as in the name of a file. For ssh, only a # at the start of a word
// begins a comment, but the parser cuts a line at any. The parser reads included files by itself, so it still cuts
// their lines.
func hideNumberSigns(text []byte) []byte {
	return []byte(word.ReplaceAllStringFunc(string(text), func(w string) string {
		return w[:1] + strings.ReplaceAll(w[1:], "#", hiddenNumberSign)
	}))
}

// get returns the value of a key, or "".
func (c *configuration) get(alias, key string) string {
	if all := c.all(alias, key); len(all) > 0 {
		return all[0]
	}
	return ""
}

// all returns the values of a key, starting with those of the user's file.
func (c *configuration) all(alias, key string) []string {
	var all []string
	for _, f := range c.files {
		values, _ := f.GetAll(alias, key) // it only fails for a kind of node that its parser never creates
		for _, value := range values {
			all = append(all, strings.ReplaceAll(value, hiddenNumberSign, "#"))
		}
	}
	return all
}

// resolve returns the target of a destination.
func (c *configuration) resolve(h Destination) *target {
	t := c.lookup(h.User, h.Address, h.Port)
	t.hostKey = h.HostKey
	if h.Key != "" {
		t.identities = []string{expand(h.Key)}
		t.identitiesOnly = true
	}
	if h.Jump != "" {
		// This leaves t.unsupported as it is. A host that needs the system's ssh for its ProxyCommand still uses that
		// client, which gets these jump hosts as -J and prefers them to its configuration.
		t.jumps = strings.Split(h.Jump, ",")
	}
	return t
}

// hop returns the target of an element of a jump list.
func (c *configuration) hop(text string) (*target, error) {
	h, err := ParseDestination(strings.TrimSpace(text))
	if err != nil {
		return nil, err
	}
	return c.lookup(h.User, h.Address, h.Port), nil
}

// route returns the jump hosts of a target in the order of connection. As in OpenSSH, the first host of a list is
// reached through its own ProxyJump, and each later one through its predecessor.
func (c *configuration) route(t *target) ([]string, error) {
	var route, followed []string
	for len(t.jumps) > 0 {
		first := t.jumps[0]
		if slices.Contains(followed, first) {
			return nil, fmt.Errorf("ssh's configuration has a ProxyJump loop (%s -> %s): "+
				"set `ProxyJump none` for the jump host that is reached directly",
				strings.Join(followed, " -> "), first)
		}
		followed = append(followed, first)
		route = slices.Concat(t.jumps, route)
		var err error
		if t, err = c.hop(first); err != nil {
			return nil, fmt.Errorf("jump host %q: %w", first, err)
		}
		if c.hasBothProxySettings(t) {
			// Dial tries the system's ssh next, if there is one, and only shows this error if that doesn't connect.
			return nil, &refused{fmt.Errorf(
				"jump host %q has both ProxyCommand and ProxyJump, and the system's ssh could not connect", first)}
		}
	}
	return route, nil
}

// hasBothProxySettings reports whether a host has a ProxyJump and a ProxyCommand, which may be `none`. OpenSSH uses
// whichever comes first in its configuration, but get doesn't tell the order of different keys.
//
// For a destination, Go's client assumes that the ProxyJump comes first, and Dial can fall back to the system's ssh if
// that fails. For a jump host, route doesn't guess: `ProxyCommand none` is a common way to exempt a gateway from a
// later `Host *` with `ProxyJump gateway`, and following that jump would lead from the gateway to itself.
func (c *configuration) hasBothProxySettings(t *target) bool {
	return len(t.jumps) > 0 && c.get(t.alias, "ProxyCommand") != ""
}

// lookup returns the target of a host's alias. A user's name or a port, if given, wins over the configuration.
func (c *configuration) lookup(name, alias string, port int) *target {
	get := func(key string) string { return c.get(alias, key) }
	t := &target{
		alias: alias, user: name, host: alias, port: port,
		keyAlias: get("HostKeyAlias"), timeout: defaultTimeout, alive: defaultAlive,
	}
	if h := get("HostName"); h != "" {
		t.host = strings.ReplaceAll(strings.ReplaceAll(h, "%h", alias), "%%", "%")
	}
	if t.user == "" {
		t.user = get("User")
	}
	if t.user == "" {
		t.user = localUser()
	}
	if t.port == 0 {
		t.port, _ = strconv.Atoi(get("Port"))
	}
	t.port = cmp.Or(t.port, defaultPort)
	if s, err := strconv.Atoi(get("ConnectTimeout")); err == nil && s > 0 {
		t.timeout = time.Duration(s) * time.Second
	}
	if s, err := strconv.Atoi(get("ServerAliveInterval")); err == nil && s > 0 {
		t.alive = time.Duration(s) * time.Second
	}
	// The names of files may have tokens for the host, the user and the port, so those are set first.
	c.setIdentities(t)
	c.setHostKeyPolicy(t)
	if j := get("ProxyJump"); j != "" && j != "none" {
		t.jumps = strings.Split(j, ",")
	}
	t.unsupported = c.whyUnsupported(alias, t)
	return t
}

// setIdentities sets the key files and the agent with which a target's user logs in.
func (c *configuration) setIdentities(t *target) {
	for _, f := range c.all(t.alias, "IdentityFile") {
		t.identities = append(t.identities, t.tokens(f))
	}
	if len(t.identities) == 0 {
		for _, f := range []string{"id_ed25519", "id_ecdsa", "id_rsa"} {
			t.identities = append(t.identities, expand("~/.ssh/"+f))
		}
	}
	t.identitiesOnly = isYes(c.get(t.alias, "IdentitiesOnly"))
	switch agent := c.get(t.alias, "IdentityAgent"); {
	case agent == "" || agent == "SSH_AUTH_SOCK":
		t.agent = os.Getenv("SSH_AUTH_SOCK")
	case strings.HasPrefix(agent, "$"):
		t.agent = os.Getenv(agent[1:])
	case agent != "none":
		t.agent = t.tokens(agent)
	}
}

// setHostKeyPolicy sets where a target's host key is looked up, and what happens to an unknown one.
func (c *configuration) setHostKeyPolicy(t *target) {
	// With `UserKnownHostsFile none`, a global file comes first and receives new keys, which OpenSSH never does. The
	// alternatives are to refuse a login that works in 0.2.0, or to save no key and so never notice a changed one.
	t.known = slices.Concat(
		t.knownHosts(c.get(t.alias, "UserKnownHostsFile"), "~/.ssh/known_hosts ~/.ssh/known_hosts2"),
		t.knownHosts(c.get(t.alias, "GlobalKnownHostsFile"), "/etc/ssh/ssh_known_hosts /etc/ssh/ssh_known_hosts2"))
	strict := strings.ToLower(c.get(t.alias, "StrictHostKeyChecking"))
	t.acceptNew = slices.Contains([]string{"accept-new", "no", "off", "false"}, strict) // never a changed key
	t.hashKnown = isYes(c.get(t.alias, "HashKnownHosts"))
}

// whyUnsupported returns the part of a host's configuration that Go's client can't do,
// or "".
func (c *configuration) whyUnsupported(alias string, t *target) string {
	if c.parseFailure != "" {
		return c.parseFailure
	}
	if c.keychain && isYes(c.get(alias, "UseKeychain")) {
		return "ssh's configuration has UseKeychain yes"
	}
	for _, key := range []string{
		"ProxyCommand", "PKCS11Provider", "KnownHostsCommand", "CanonicalizeHostname", "RevokedHostKeys",
		"BindAddress", "BindInterface",
	} {
		value := c.get(alias, key)
		if value == "" || value == "none" || value == "no" {
			continue
		}
		if key == "ProxyCommand" && c.hasBothProxySettings(t) {
			continue // Go's client tries the ProxyJump
		}
		return fmt.Sprintf("ssh's configuration has %s %s", key, value)
	}
	return ""
}

// knownHosts returns the files of a setting, which is a list.
func (t *target) knownHosts(setting, otherwise string) []string {
	setting = cmp.Or(setting, otherwise)
	var files []string
	words, _, _ := shellwords.Split(setting)
	for _, f := range words {
		if f != "none" {
			files = append(files, t.tokens(f))
		}
	}
	return files
}

// tokens expands ~ and the tokens of ssh_config(5) in a file's name.
func (t *target) tokens(path string) string {
	home, _ := os.UserHomeDir()
	return expand(strings.NewReplacer(
		"%d", home, "%u", localUser(), "%h", t.host, "%n", t.alias, "%r", t.user, "%p", strconv.Itoa(t.port), "%%", "%",
	).Replace(path))
}

// expand replaces ~/ by the home folder.
func expand(path string) string {
	if rest, ok := strings.CutPrefix(path, "~/"); ok {
		if home, err := os.UserHomeDir(); err == nil {
			return filepath.Join(home, rest)
		}
	}
	return path
}

func localUser() string {
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return os.Getenv("USER")
}

func isYes(v string) bool { return strings.EqualFold(v, "yes") || strings.EqualFold(v, "true") }
