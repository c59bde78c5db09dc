//go:build !linux

package local

import (
	"context"
	"io"
	"log/slog"

	"orch/cmd/internal/clients"
	"orch/engine/membership/datadir"
)

// OpenDaemon fails: it needs Linux.
func OpenDaemon(string, io.Writer, bool) (Daemon, error) { return nil, clients.ErrNeedsLinux }

// Create fails: it needs Linux.
func Create(_ *datadir.Folder, _, _, _ string) error { return clients.ErrNeedsLinux }

// Restore fails: it needs Linux.
func Restore(context.Context, *datadir.Folder, Restoration) error { return clients.ErrNeedsLinux }

// Recover fails: it needs Linux.
func Recover(*datadir.Folder, *slog.Logger) error { return clients.ErrNeedsLinux }

// Forget fails: it needs Linux.
func Forget(*datadir.Folder, *slog.Logger) error { return clients.ErrNeedsLinux }

// EndProxy fails: it needs Linux.
func EndProxy(*datadir.Folder) error { return clients.ErrNeedsLinux }

// Advertise fails: it needs Linux.
func Advertise(*datadir.Folder, string) (string, error) { return "", clients.ErrNeedsLinux }

// Reconnect fails: it needs Linux.
func Reconnect(context.Context, *datadir.Folder, string) error { return clients.ErrNeedsLinux }

// GuessAddress fails: it needs Linux.
func GuessAddress(string) (address, others string, err error) { return "", "", clients.ErrNeedsLinux }

// LostAddress returns "": this machine is not a node, so it advertises nothing.
func LostAddress(*datadir.Folder) string { return "" }
