package deploy

import (
	"fmt"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// offerAdoption asks whether to adopt an unowned volume that a task waits for; yes (--yes) answers the question. It
// never adopts a volume that would replace another copy. Unless it is adopted, the task continues to wait.
func offerAdoption(cmd *cobra.Command, client clients.Cluster, v *api.Volume, yes bool) {
	out := cmd.ErrOrStderr() // the output may be JSON
	question := fmt.Sprintf("Node %s already has a volume with the name of %s, which no cluster owns.\n"+
		"Adopt it, so that the tasks use its data?", v.NodeName, v.Id)
	if v.Former != "" {
		question = fmt.Sprintf("Node %s has the Docker volume %s, which may hold the data of volume %s.\n"+
			"Adopt it, so that the tasks read and write that data in place?", v.NodeName, v.Former, v.Id)
	}
	request := &api.VolumeRequest{Volume: v.Id, Node: v.NodeId, Generation: &v.Generation, DryRun: true}
	r, err := clients.Call(cmd.Context(), client.AdoptVolume, request)
	replacesNothing := err == nil && len(r.Volumes) == 1 && len(r.Forgotten) == 0
	accepted := replacesNothing && cli.Confirm(cmd, yes, question) == nil
	if accepted {
		request.DryRun = false
		_, err = clients.Call(cmd.Context(), client.AdoptVolume, request)
	}
	switch {
	case err != nil:
		fmt.Fprintf(out, "orch: cannot adopt volume %s on %s: %s\n", v.Id, v.NodeName, clients.Explain(err))
	case accepted && v.Former != "":
		fmt.Fprintf(out, "Adopted the Docker volume %s on %s as volume %s. Don't run `docker compose down -v`, "+
			"which deletes it.\n", v.Former, v.NodeName, v.Id)
	case v.Former != "":
		offerEmptyStart(cmd, client, v)
	case accepted:
		fmt.Fprintf(out, "Adopted volume %s, which already existed on %s.\n", v.Id, v.NodeName)
	default:
		fmt.Fprintf(out, "Volume %s on %s is not adopted, so its tasks wait: `orch volume adopt %[1]s --node %[2]s` "+
			"lets them use its data.\n", v.Id, v.NodeName)
	}
}

// offerEmptyStart asks whether to decline a former volume that wasn't adopted. --yes never does that.
func offerEmptyStart(cmd *cobra.Command, client clients.Cluster, v *api.Volume) {
	out := cmd.ErrOrStderr()
	if cli.Confirm(cmd, false, fmt.Sprintf("Leave %s as it is, and start on an empty volume?", v.Former)) != nil {
		fmt.Fprintf(out, "The tasks of volume %s wait: `orch volume adopt %[1]s --node %[2]s` lets them use the "+
			"Docker volume %[3]s, and `orch volume abandon %[1]s --node %[2]s` starts them on an empty one.\n",
			v.Id, v.NodeName, v.Former)
		return
	}
	request := &api.VolumeRequest{Volume: v.Id, Node: v.NodeId, Generation: &v.Generation}
	if _, err := clients.Call(cmd.Context(), client.AbandonVolume, request); err != nil {
		fmt.Fprintf(out, "orch: cannot decline the Docker volume %s: %s\n", v.Former, clients.Explain(err))
	}
}
