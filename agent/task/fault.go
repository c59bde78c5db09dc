package task

import (
	"errors"
	"slices"
	"strings"
	"syscall"
)

// hostFaults are the texts of errors that the host causes: the same task may start
// there later, or on another host. All other errors are attributed to the task's
// version, that is its image, command or settings.
var hostFaults = []string{
	// Docker, containerd or systemd is unavailable or restarting.
	"cannot connect to the docker daemon",
	"docker does not answer",
	"systemd does not answer",
	"containerd.sock",
	"ttrpc: closed",
	"transport is closing",
	"error while dialing",
	"shim: context deadline exceeded",
	"shutting down",
	// Docker was upgraded without runc, which doesn't know the time namespace.
	"runc create failed: namespace {",
	// The host has run out of something.
	"no space left on device",
	"disk quota exceeded",
	"too many open files",
	"cannot allocate memory",
	"resource temporarily unavailable",
	"structure needs cleaning",
	"input/output error",
	// An external volume is on another host, or something else writes to it.
	"no such volume",
	"writes to the volume",
	// Another program uses the address or the port.
	"address already in use",
	"port is already allocated",
	"no available ipv4 addresses",
	// The node hasn't removed the tasks of a removed stack yet.
	"is still in use by its tasks",
}

var hostErrnos = []error{
	syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.EAGAIN, syscall.EIO,
	syscall.EADDRINUSE,
}

// RestoreDockerRules is the advice for a node on which another program has deleted Docker's firewall rules.
const RestoreDockerRules = "run `systemctl restart docker` there, which restarts its containers, " +
	"and remove any `flush ruleset` from /etc/nftables.conf"

// OfHost marks an error as a host fault, whatever its text.
func OfHost(err error) error { return hostError{err} }

type hostError struct{ error }

func (e hostError) Unwrap() error { return e.error }

// IsHostFault reports whether err, from the start of a task, is the host's fault and
// not the task's. Errors of daemons are recognized by their text, as they have no
// other type.
func IsHostFault(err error) bool {
	if err == nil {
		return false
	}
	if errors.As(err, new(hostError)) {
		return true
	}
	if slices.ContainsFunc(hostErrnos, func(errno error) bool { return errors.Is(err, errno) }) {
		return true
	}
	text := strings.ToLower(err.Error())
	return slices.ContainsFunc(hostFaults, func(known string) bool { return strings.Contains(text, known) })
}
