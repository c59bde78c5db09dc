package bootstrap

import (
	"fmt"
	"net"
	"strings"

	"orch/cmd/internal/sshexec"
	"orch/engine/api"
	"orch/internal/lazyregexp"
	"orch/internal/spelling"
)

// Keys of an inventory's line; keyLabel is followed by the label's name.
const (
	keyRole    = "role"
	keyName    = "name"
	keyKey     = "key"
	keyJump    = "jump"
	keyAddr    = "addr"
	keyPublic  = "public"
	keyHostKey = "hostkey"
	keyLabel   = "label."
)

var keys = []string{keyRole, keyName, keyKey, keyJump, keyAddr, keyPublic, keyHostKey, keyLabel}

var (
	nodeName = lazyregexp.New(`^[a-z0-9]([a-z0-9.-]{0,61}[a-z0-9])?$`)
	labelKey = lazyregexp.New(`^[A-Za-z0-9]([A-Za-z0-9_./-]*[A-Za-z0-9])?$`)
	pinned   = lazyregexp.New(`^SHA256:[A-Za-z0-9+/]{43}=?$`)
)

// parseHost parses the words of a line and returns all errors in it.
func parseHost(words []string) (*Host, []error) {
	var errs []error
	fail := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	destination, err := sshexec.ParseDestination(words[0])
	if err != nil {
		errs = append(errs, err)
	}
	h := &Host{Destination: destination}
	given := map[string]bool{}
	for _, word := range words[1:] {
		key, value, ok := strings.Cut(word, "=")
		switch {
		case !ok:
			fail("%q: want key=value: one host per line, then %s", word, strings.Join(keys, "=, ")+"K=V")
			continue
		case given[key]:
			fail("%s= is given twice", key)
		case value == "" && !strings.HasPrefix(key, keyLabel):
			fail("%s= has no value", key)
			continue
		}
		given[key] = true
		if err := h.set(key, value); err != nil {
			errs = append(errs, err)
		}
	}
	return h, errs
}

// set applies one key=value of the host's line.
func (h *Host) set(key, value string) (err error) {
	switch {
	case key == keyRole:
		h.Role = api.ParseRole(value)
		if h.Role == "" {
			known := []string{api.RoleName(api.RoleEngine), api.RoleName(api.RoleAgent)}
			err = fmt.Errorf("role=%s: want %s%s", value, strings.Join(known, " or "), suggestion(value, known))
		}
	case key == keyName:
		h.Name = value
		if !nodeName.MatchString(value) {
			err = fmt.Errorf("name=%q: want at most 63 of a-z, 0-9, - and ., with a letter or digit at both ends",
				value)
		}
	case key == keyKey:
		h.Key = value
	case key == keyJump:
		h.Jump = value
	case key == keyAddr:
		h.Addr = strings.Trim(value, "[]")
		if _, _, noPort := net.SplitHostPort(value); noPort == nil && !isIP(h.Addr) {
			err = fmt.Errorf("addr=%s: leave out the port; --port sets the engines' port", value)
		}
	case key == keyPublic:
		if h.Public, err = api.ParsePublicAddress(value); err != nil {
			err = fmt.Errorf("public=: %w", err)
		}
	case key == keyHostKey:
		h.HostKey = strings.TrimSuffix(value, "=")
		if !pinned.MatchString(value) {
			err = fmt.Errorf("hostkey=%s: want SHA256: and 43 characters, "+
				"as `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub` on the host prints them", value)
		}
	case strings.HasPrefix(key, keyLabel):
		name := key[len(keyLabel):]
		if !labelKey.MatchString(name) {
			err = fmt.Errorf("%q: a label's name has letters, digits and, between them, _ . / -", key)
		}
		if h.Labels == nil {
			h.Labels = map[string]string{}
		}
		h.Labels[name] = value
	default:
		err = fmt.Errorf("unknown key %q%s; valid keys are %s",
			key, suggestion(key, keys), strings.Join(keys, "=, ")+"K=")
	}
	return err
}

// suggestion returns the known word that is nearest to a mistyped one, or "".
func suggestion(word string, known []string) string {
	if n := spelling.Nearest(word, known); n != "" {
		return fmt.Sprintf(" (%s?)", n)
	}
	return ""
}
