package render

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/internal/bytesize"
)

// RecordsVolumes reports whether the cluster records its volumes, which it does once all of its engines can.
func RecordsVolumes(ctx context.Context, client clients.Cluster) (bool, error) {
	r, err := clients.Call(ctx, client.Info, &api.InfoRequest{})
	return err == nil && r.Cluster.GetVolumesRecorded(), err
}

// RequireVolumeRows returns an error unless the cluster records its volumes. Older engines would ignore the fields of
// a request that they don't know. what is the command or the flag that needs them.
func RequireVolumeRows(ctx context.Context, client clients.Cluster, what string) error {
	recorded, err := RecordsVolumes(ctx, client)
	if err == nil && !recorded {
		return fmt.Errorf("%s needs a newer orch on all of the cluster's engines: `orch upgrade` upgrades them", what)
	}
	return err
}

// VolumeUnused is shown instead of api.VolumeOK for a copy that nothing uses.
const VolumeUnused = "unused"

// VolumeCondition returns the condition of a volume as people see it.
func VolumeCondition(v *api.VolumeStatus) string {
	if v.Unused && v.Condition == api.VolumeOK {
		return VolumeUnused
	}
	return v.Condition
}

// VolumeState returns the state of a volume in a word, and the reason for it.
func VolumeState(v *api.VolumeStatus) (state, why string) {
	op := v.Row.GetOperation()
	isBeingRestored := v.Row.Busy() && volumeop.Of(op).Restores
	switch {
	case v.Problem != "" && !isBeingRestored: // during a restore, the advice has already been followed
		return v.Condition, strings.TrimSuffix(v.Problem+"; "+v.Advice, "; ")
	case VolumeCondition(v) == VolumeUnused:
		return VolumeUnused, describeUnused(v)
	case !v.Row.Busy():
		return v.Condition, ""
	}
	return volumeop.Of(op).Doing, cmp.Or(op.Wait.GetReason(), "step "+op.Step)
}

// describeUnused says what `orch volume rm` does to a copy that nothing uses.
func describeUnused(v *api.VolumeStatus) string {
	effect := "removes it"
	if kind := v.Row.GetKind(); kind == api.VolumeFolder || kind == api.VolumeExternal {
		effect = "keeps its files but forgets where they are, so a later service may start without them on another node"
	}
	return fmt.Sprintf("no service uses this copy; `orch volume rm %s --node %s` %s", v.Id, v.Node, effect)
}

// VolumeSize returns the size of a volume, or "" if its node hasn't measured it.
func VolumeSize(v *api.VolumeStatus) string {
	if v.Size == nil {
		return ""
	}
	return bytesize.Format(*v.Size)
}

// SizedVolumes returns the ids of volumes with their sizes, as far as those are known: "shop/data (1.5 GiB)".
func SizedVolumes(all ...*api.VolumeStatus) string {
	texts := make([]string, len(all))
	for i, v := range all {
		texts[i] = v.Id
		if v.Size != nil {
			texts[i] += " (" + VolumeSize(v) + ")"
		}
	}
	return strings.Join(texts, ", ")
}

// StartVolumeMove starts the move that was planned for a request, between the nodes of that plan, and prints what
// moves. If the move is in progress already, it only gets the request's limit; if the volume is on the target already,
// the result has no operation. output is text or json.
func StartVolumeMove(
	cmd *cobra.Command, client clients.Cluster, request *api.MoveVolumeRequest, plan *api.VolumeMove, output string,
) (*api.VolumeMove, error) {
	move := plan
	// A move in progress is only requested again to change it, so that an operator with read access can follow it.
	changesMove := request.MaxStop != nil || request.Force
	if plan.Operation == "" || changesMove {
		r, err := clients.Call(cmd.Context(), client.MoveVolume, &api.MoveVolumeRequest{
			Volume: request.Volume, From: cmp.Or(request.From, plan.From), To: plan.To, MaxStop: request.MaxStop,
			Force: request.Force,
		})
		if err != nil {
			return nil, err
		}
		move = r
	}
	for _, v := range move.Volumes {
		i := slices.IndexFunc(plan.Volumes, func(planned *api.VolumeStatus) bool { return planned.Id == v.Id })
		if v.Size == nil && i >= 0 {
			v.Size = plan.Volumes[i].Size
		}
	}
	if output == "json" {
		PrintEvent(cmd.OutOrStdout(), "move", move)
		return move, nil
	}
	if move.Operation == "" {
		return move, cli.Report(cmd, nil, "Volume %s is already on %s.", request.Volume, move.To)
	}
	printMoveStart(cmd, move)
	return move, nil
}

func printMoveStart(cmd *cobra.Command, move *api.VolumeMove) {
	with := ""
	if len(move.Slots) > 0 {
		with = ", with " + strings.Join(move.Slots, ", ")
	}
	fmt.Fprintf(cmd.OutOrStdout(), "Moving %s from %s to %s%s.\n",
		SizedVolumes(move.Volumes...), move.From, move.To, with)
	if len(move.Slots) > 0 {
		cmd.PrintErrln("Those tasks stop for the last copy, and other services can't reach them meanwhile.")
	}
	if move.Warning != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "Warning: %s.\n", move.Warning)
	}
	for _, row := range move.Displaced {
		fmt.Fprintf(cmd.OutOrStdout(), "The unused copy of %s on %s is in the trash until you purge it; "+
			"`orch volume export %[1]s --node %[2]s --generation %d` saves it.\n", row.Id, move.To, row.Generation)
	}
}

// TrashState returns until when a row stays in the trash, and why it is there.
func TrashState(row *api.Volume) (until, why string) {
	trash := row.GetTrash()
	until, why = "purged by hand", trash.GetReason()
	if s := trash.GetSnapshot(); s != nil && !row.Restored {
		until = "its release ends"
		if s.TakenAt == nil {
			why += " (incomplete)"
		}
	}
	// orch doesn't delete the data of a folder or an external volume, so it is never "being deleted".
	isUnmanaged := row.GetKind() == api.VolumeFolder || row.GetKind() == api.VolumeExternal
	if trash.GetPurge() && isUnmanaged {
		until = "its node responds"
	} else if trash.GetPurge() {
		until = "being deleted"
	} else if trash.GetUntil() != nil {
		until = trash.Until.AsTime().Local().Format("2006-01-02 15:04")
	}
	return until, why
}
