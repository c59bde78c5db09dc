package eval

import (
	"cmp"

	"orch/builtins"
	"orch/playbooks/packages"
)

// Program is what the program that evaluates playbooks contributes.
type Program struct {
	// Version is compared with the version of orch that packages require; "": "dev", which is newer than all.
	Version string
	// ReadCompose reads a Compose file, given by its absolute path, for compose(); nil: compose() fails.
	ReadCompose func(file string) (*Composed, error)
}

// Host returns what packages may require.
func (p Program) Host() packages.Host {
	return packages.Host{Version: cmp.Or(p.Version, "dev"), Ops: (&builtins.Replay{}).AttrNames()}
}
