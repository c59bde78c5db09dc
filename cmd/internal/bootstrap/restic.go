package bootstrap

import (
	"context"
	"slices"
	"strings"
)

// backupPrograms are what a host needs for backups: restic runs ssh for SFTP.
var backupPrograms = []string{"restic", "ssh"}

// lacks returns the given programs that the host doesn't have.
func (f *Facts) lacks(programs ...string) []string {
	return slices.DeleteFunc(slices.Clone(programs), func(p string) bool { return slices.Contains(f.Helpers, p) })
}

// needed returns the programs without which a host fails: those that a restore runs.
func (o *Options) needed() []string {
	if o.Restore == nil {
		return nil
	}
	return o.Restore.Programs
}

// installsRestic reports whether a host's plan has OpRestic.
func (o *Options) installsRestic(f *Facts) bool {
	return o.InstallRestic && f.Packages != "" && len(f.lacks(backupPrograms...)) > 0
}

// restic checks that a host has restic, or that --install-restic can install it.
func (c *checks) restic(f *Facts) {
	if c.o.installsRestic(f) {
		return
	}
	fix := "--install-restic installs it"
	if f.Packages == "" {
		fix = "install it by hand: the host has no known package manager"
	}
	switch missing := f.lacks(c.o.needed()...); {
	case len(missing) > 0:
		c.fail("it has no "+strings.Join(missing, " and no ")+", which the restore needs", fix)
	case len(f.lacks("restic")) > 0:
		c.warn("it has no restic, which backups need", fix)
	}
}

// restic installs restic. A cluster works without it, so only a restore fails if that does.
func (h *hostRun) restic(ctx context.Context) error {
	err := h.installPackages(ctx, OpRestic, resticScript)
	blocksRestore := len(h.Facts.lacks(h.needed()...)) > 0
	if err == nil || ctx.Err() != nil || blocksRestore {
		return err
	}
	h.warn(OpRestic, "cannot install %s, which backups need: %v; run this again, or install it by hand",
		strings.Join(h.Facts.lacks(backupPrograms...), " and "), err)
	return nil
}
