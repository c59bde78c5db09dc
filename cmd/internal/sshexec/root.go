package sshexec

import (
	"context"
	"fmt"
	"strings"
)

const (
	sudoWithoutPassword = "sudo -n"
	sudoWithPassword    = "sudo -k -S -p ''" // -k: always with the password, whatever sudo remembers
)

// Root returns a Shell for the host of t, where user is logged in: as root
// itself, else by sudo without a password, else by sudo with the password that
// ask returns. ask may be nil.
func Root(ctx context.Context, t Transport, user string, ask func() (string, error)) (*Shell, error) {
	s := &Shell{Transport: t}
	id, err := s.Output(ctx, "id -u", nil)
	if err != nil {
		return nil, fmt.Errorf("cannot run a command there: %w", err)
	}
	if strings.TrimSpace(id) == "0" {
		return s, nil
	}
	if _, err := s.Output(ctx, "command -v sudo", nil); err != nil {
		return nil, fmt.Errorf("user %q is not root, and there is no sudo: log in as root@…, or install sudo", user)
	}
	s.sudo = sudoWithoutPassword
	_, err = s.Output(ctx, "id -u", nil)
	if err == nil {
		return s, nil
	}
	// If a builtin of the shell works where a program doesn't, sudo has let us in, but forbids exec.
	if _, builtinErr := s.Output(ctx, ":", nil); builtinErr == nil {
		return nil, fmt.Errorf("sudo gives user %q a shell that can't run programs (%w): "+
			"add `Defaults:%s !noexec` to sudoers", user, err, user)
	}
	if strings.Contains(err.Error(), "must have a tty") {
		return nil, fmt.Errorf("sudo requires a terminal for user %q: add `Defaults:%s !requiretty` to sudoers",
			user, user)
	}
	if ask == nil {
		return nil, fmt.Errorf("sudo requires a password for user %q (%w): give it with --ask-sudo-password or "+
			"ORCH_SUDO_PASSWORD, or allow %s NOPASSWD in sudoers", user, err, user)
	}
	if s.password, err = ask(); err != nil {
		return nil, err
	}
	s.sudo = sudoWithPassword
	id, err = s.Output(ctx, "id -u", nil)
	if err == nil && strings.TrimSpace(id) != "0" {
		err = fmt.Errorf("it runs commands as user %s, not root", strings.TrimSpace(id))
	}
	if err != nil {
		return nil, fmt.Errorf(
			"sudo refuses user %q: %w: check the password, and that the user may become root", user, err)
	}
	return s, nil
}
