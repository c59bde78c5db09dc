package cluster

import (
	"orch/cmd/internal/clients"
	"orch/cmd/internal/local"
	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/membership/datadir"
)

// lostAddress returns the sentence that a node's host has lost the address that it advertises, or "".
func lostAddress(n *api.Node) string {
	if plane := n.Facts.GetPlane(); plane.GetAddressLost() {
		return render.LostAddress(n.Facts.Address, plane.OwnAddresses)
	}
	return ""
}

// examineAddress adds the problem of a node that others try to reach at an address that it has lost.
func examineAddress(n *api.Node, add func(about, wrong, advice string)) {
	if wrong := lostAddress(n); wrong != "" {
		add("node "+n.Name, wrong, render.AdvertiseHint)
	}
}

// examineOwnAddress adds the same problem for an engine on this host. Without a leader, its facts are outdated.
func examineOwnAddress(engine string, add func(about, wrong, advice string)) {
	dir, err := clients.DataDir()
	if err != nil {
		return
	}
	if f, err := datadir.Read(dir); err == nil && f.ID == engine {
		if wrong := local.LostAddress(f); wrong != "" {
			add("engine "+f.Membership().GetName(), wrong, render.AdvertiseHint)
		}
	}
}
