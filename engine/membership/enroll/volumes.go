package enroll

import (
	"fmt"
	"strings"
	"time"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume"
)

// CheckNoVolumes returns an error that lists the data on a node and the slots that use it, or nil if there is none.
func CheckNoVolumes(v state.View, node string) error {
	n := v.Node(node)
	if !v.Cluster().GetVolumesRecorded() {
		return legacyCheckNoVolumes(v, node)
	}
	var descriptions []string
	for _, row := range volume.BlockingRemoval(v, node) {
		descriptions = append(descriptions, describeData(v, row))
	}
	if len(descriptions) == 0 {
		return nil
	}
	return dataLossError(n, descriptions, waysToSaveData(v, n))
}

func describeData(v state.View, row *api.Volume) string {
	if users := v.VolumeUsers(row); len(users) > 0 {
		return fmt.Sprintf("%q of %s", row.Name(), strings.Join(users, " and "))
	}
	return fmt.Sprintf("%q (not in use)", row.Id)
}

// waysToSaveData says what can become of the data on a node, which is nil if it has just been removed.
func waysToSaveData(v state.View, n *api.Node) string {
	if n == nil {
		return rejoinAdvice
	}
	steps := advice.On(v, time.Now()).BeforeRemoval(n)
	if n.Status == api.NodeUp {
		return advice.Text(steps...) + "; or give it up with --abandon-volumes"
	}
	const bringBack = "bring the node back, so that its data can be moved or exported; " + rejoinAdvice
	if len(steps) == 0 {
		return bringBack + "; only if the data is lost, give it up with --abandon-volumes"
	}
	return fmt.Sprintf("%s; %s; --abandon-volumes lets the tasks start on empty volumes instead",
		bringBack, advice.Text(steps...))
}

// dataLossError lists up to ten volumes of a node, followed by advice. It returns nil if there are none.
func dataLossError(n *api.Node, volumes []string, ways string) error {
	if len(volumes) == 0 {
		return nil
	}
	if count := len(volumes); count > 10 {
		volumes = append(volumes[:10], fmt.Sprintf("%d more", count-10))
	}
	return fmt.Errorf("node %q holds data that would be lost to the cluster: volume %s; %s",
		n.GetName(), strings.Join(volumes, ", "), ways)
}

// rejoinAdvice says how to get at the volumes of a node that can't come back, because its host has left by force.
const rejoinAdvice = "if its host has left the cluster, orch finds the data once you join it again " +
	"under another name, as a worker with the same labels"
