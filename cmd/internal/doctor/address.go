package doctor

import (
	"orch/cmd/internal/clients"
	"orch/cmd/internal/local"
	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/membership/datadir"
)

// examineAddress adds the problem of a node that others try to reach at an address that it has lost.
func examineAddress(n *api.Node, add func(Finding)) {
	if problem := render.LostNodeAddress(n); problem != "" {
		add(subject(KindNode, n.Name).finding(CodeAddressLost, problem, render.AdvertiseHint))
	}
}

// examineOwnAddress adds the same problem for an engine on this host. Without a leader, its facts are outdated.
// engine is the id of the one that has answered, or "" if that isn't known.
func examineOwnAddress(engine string, add func(Finding)) {
	dir, err := clients.DataDir()
	if err != nil {
		return
	}
	if f, err := datadir.Read(dir); err == nil && (f.ID == engine || engine == "") {
		if problem := local.LostAddress(f); problem != "" {
			name := f.Membership().GetName()
			add(subject(KindNode, name).finding(CodeAddressLost, problem, render.AdvertiseHint).
				called("engine " + name))
		}
	}
}
