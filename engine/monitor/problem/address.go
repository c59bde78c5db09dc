package problem

import (
	"strings"

	"orch/engine/api"
)

// LostAddress returns the sentence that a host has lost the address that it advertises.
func LostAddress(host string, own []string) string {
	text := "its host no longer has the address " + host + ", at which other nodes try to reach it"
	if len(own) > 0 {
		text += "; it has " + strings.Join(own, ", ")
	}
	return text
}

// LostNodeAddress returns the sentence that a node's host has lost the address that it advertises, or "".
func LostNodeAddress(n *api.Node) string {
	if plane := n.Facts.GetPlane(); plane.GetAddressLost() {
		return LostAddress(n.Facts.Address, plane.OwnAddresses)
	}
	return ""
}

// AdvertiseHint is the next step after LostAddress.
const AdvertiseHint = "on that host, run `orch cluster advertise ADDRESS`, or `orch cluster advertise --auto`"

// EngineAddressLost returns the finding about an engine that has noticed the loss of its address itself.
func EngineAddressLost(name, why string) Finding {
	return subject(KindNode, name).finding(CodeAddressLost, why, AdvertiseHint).called("engine " + name)
}
