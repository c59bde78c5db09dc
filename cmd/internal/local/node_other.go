//go:build !linux

package local

import (
	"context"
	"io"
	"log/slog"
	"os"

	"orch/engine/membership/datadir"
)

// OpenDaemon fails: it needs Linux.
func OpenDaemon(string, io.Writer, bool) (Daemon, error) { return nil, CheckPlatform() }

// Create fails: it needs Linux.
func Create(_ *datadir.Folder, _, _, _ string) error { return CheckPlatform() }

// Restore fails: it needs Linux.
func Restore(_ *datadir.Folder, _ *os.File, _, _ string) error { return CheckPlatform() }

// Recover fails: it needs Linux.
func Recover(*datadir.Folder, *slog.Logger) error { return CheckPlatform() }

// Forget fails: it needs Linux.
func Forget(*datadir.Folder, *slog.Logger) error { return CheckPlatform() }

// Advertise fails: it needs Linux.
func Advertise(*datadir.Folder, string) (string, error) { return "", CheckPlatform() }

// Reconnect fails: it needs Linux.
func Reconnect(context.Context, *datadir.Folder, string) error { return CheckPlatform() }

// GuessAddress fails: it needs Linux.
func GuessAddress(string) (address, others string, err error) { return "", "", CheckPlatform() }

// LostAddress returns "": this machine is not a node, so it advertises nothing.
func LostAddress(*datadir.Folder) string { return "" }
