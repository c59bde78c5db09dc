package bootstrap

import (
	"errors"

	"orch/internal/shellwords"
)

// wrongFolderError says that a host has orch in other folders than the run.
type wrongFolderError struct {
	problem string
	flags   string // they select the host's folders
}

func (e wrongFolderError) Error() string { return e.problem + "\n  use " + e.flags }

// missingFlags returns the flags that the errors of all failed hosts ask for, or "" if they differ.
func (r *run) missingFlags() (flags string) {
	for _, h := range r.failures() {
		wrong, ok := errors.AsType[wrongFolderError](r.failed[h])
		if !ok || (flags != "" && flags != wrong.flags) {
			return ""
		}
		flags = wrong.flags
	}
	return flags
}

// checkDataDir returns an error that names the flags to add if the host's node has another data folder than the run.
func (f *Facts) checkDataDir(o *Options) error {
	if !f.isInstalledElsewhere(o) {
		return nil
	}
	return wrongFolderError{f.describeElsewhere(), f.flagsFor(f.Elsewhere)}
}

// isInstalledElsewhere reports whether the node in Elsewhere is the one that a run would affect, and not a second one
// that merely shares the host.
func (f *Facts) isInstalledElsewhere(o *Options) bool {
	if f.Elsewhere == "" {
		return false
	}
	if f.ServiceDir == f.Elsewhere && f.Supervisor != "" {
		return true // a reset would remove that node's supervisor, whatever is in the run's own folder
	}
	hasOwnInstallation := f.Data || f.Lock != "" || f.ServiceDir == o.DataDir // possibly an unfinished one
	onlyDeletesKeptData := o.DeleteData && f.Kept && f.Binary == ""
	return !hasOwnInstallation && !onlyDeletesKeptData
}

// checkBinDir returns an error that names the flag to add if a reset would miss the binary, which stops the node's
// tasks, or the supervisor beside it. Other commands reinstall both, so they need no such check.
func (f *Facts) checkBinDir(o *Options) error {
	if f.OtherBinDir == "" || f.ServiceDir != o.DataDir || f.clusterID() == "" {
		return nil
	}
	if f.Unit != "" && f.Binary != "" {
		return nil // any copy of orch can stop the tasks, and the unit is always in the same place
	}
	return wrongFolderError{"its orch is installed in " + f.OtherBinDir, "--bin-dir " + shellwords.Quote(f.OtherBinDir)}
}

func (f *Facts) describeElsewhere() string {
	return "it is a node of a cluster, with the data folder " + f.Elsewhere
}

// flagsFor returns the flags that select the node in another data folder.
func (f *Facts) flagsFor(dataDir string) string {
	flags := "--data-dir " + shellwords.Quote(dataDir)
	if f.ServiceDir == dataDir && f.OtherBinDir != "" {
		flags += " --bin-dir " + shellwords.Quote(f.OtherBinDir)
	}
	return flags
}
