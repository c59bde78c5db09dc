package phrase

import (
	"slices"

	"orch/engine/api"
)

// Why a task waits for its data. The first argument is the id of a volume, and the second one the name of a node.
var (
	VolumeMissing = with2[string, string]("awaits_missing_volume",
		"volume %[1]q is gone from node %[2]q: put it back, restore it with `orch volume import %[1]s`, "+
			"or start on an empty one with `orch volume abandon %[1]s --node %[2]s`")
	UnmanagedMissing = with2[string, string]("awaits_missing_unmanaged_volume",
		"volume %[1]q is gone from node %[2]q: put it back or mount its disk, "+
			"or start on an empty one with `orch volume abandon %[1]s --node %[2]s`")
	VolumeOnRemovedNode = with2[string, string]("awaits_volume_on_removed_node",
		"volume %[1]q was on node %[2]q, which was removed: join that host again, "+
			"or start on an empty one with `orch volume abandon %[1]s --node %[2]s`")
	VolumeOnDownNode = with2[string, string]("awaits_volume_on_down_node",
		"node %[2]q, which holds volume %[1]q, is down: bring it back, or see `orch doctor`")
	VolumeUnowned = with2[string, string]("awaits_adoption",
		"node %[2]q has a volume %[1]q that no cluster owns: use it with `orch volume adopt %[1]s --node %[2]s`, "+
			"or set it aside with `orch volume abandon %[1]s --node %[2]s`")
	VolumeFormer = with3[string, string, string]("awaits_adoption_of_former",
		"node %[2]q has the Docker volume %[3]q, which may hold the data of volume %[1]q: use it with `orch volume "+
			"adopt %[1]s --node %[2]s`, or start on an empty one with `orch volume abandon %[1]s --node %[2]s`")
	VolumeOutdated = with2[string, string]("awaits_outdated_volume",
		"volume %[1]q on node %[2]q may be outdated: compare the copies in `orch volume ls`, "+
			"and choose one with `orch volume adopt %[1]s --node NODE`")
	VolumeUnfilled = with3[string, string, string]("awaits_unfilled_copy",
		"volume %[1]q has no data, because its restore didn't finish: restore the newest backup with `orch volume "+
			"restore %[2]s --node %[3]s`, or start on an empty volume with `orch volume rm %[1]s --node %[3]s`")
	_ = with2[string, string]("awaits_unfilled_volume", // in rows from 0.1.0
		"volume %[1]q has no data, because `orch volume restore %[2]s` didn't finish")
	VolumePutBack = with3[string, string, string]("awaits_adoption_instead",
		"volume %[1]q was on node %[2]q, and node %[3]q has one of that name that no cluster owns: "+
			"use it with `orch volume adopt %[1]s --node %[3]s`")
	VolumeAmbiguous = with2[string, string]("awaits_choice_of_volume",
		"volume %[1]q has a copy on each of the nodes %[2]s: compare them in `orch volume ls`, "+
			"and choose one with `orch volume adopt %[1]s --node NODE`")
	VolumeSpread = with2[string, string]("awaits_choice_of_used_volume",
		"other services use different copies of volume %[1]q, on the nodes %[2]s: "+
			"choose one with a constraint on node.hostname")
	VolumesApart = with4[string, string, string, string]("awaits_volumes_apart",
		"volume %[1]q is on node %[2]q, but %[3]q is on node %[4]q: "+
			"bring them together with `orch volume move %[3]s %[2]s`")
	ReplicaLost = with2[string, string]("awaits_lost_replica",
		"volume %[1]q is out of reach on node %[2]q: bring that node back, or have the other replicas fill an empty "+
			"one with `orch volume abandon --replicas --node %[2]s`")
	// A node that is down may only be rebooting, so its waits leave advice that discards data to the doctor.
	ReplicaOnDownNode = with2[string, string]("awaits_replica_on_down_node",
		"volume %[1]q is out of reach on node %[2]q: bring that node back, or see `orch doctor`")
	BackedUp = with2[string, *api.Phrase]("awaits_backed_up_volume", "%[2]s; volume %[1]q has a backup")
	// Recoverable adds to a wait for lost data that there is a backup.
	Recoverable = with2[string, *api.Phrase]("awaits_recoverable_volume",
		"%[2]s; if the data is gone for good, `orch volume recover %[1]s` brings it back from its backup, "+
			"so try that before you abandon it")
	AwaitsVolumeOperation = with1[string]("awaits_volume_operation",
		"waiting until the move, import, restore or backup of volume %q has ended")
)

// IsAboutData reports whether a phrase is one of the waits above. A new wait has to be added to its list.
func IsAboutData(p *api.Phrase) bool {
	examples := []*api.Phrase{ // only their codes matter
		VolumeMissing("", ""), VolumeOnRemovedNode("", ""), VolumeOnDownNode("", ""), VolumeUnowned("", ""),
		VolumeOutdated("", ""), VolumePutBack("", "", ""), VolumeAmbiguous("", ""), VolumeSpread("", ""),
		VolumesApart("", "", "", ""), AwaitsVolumeOperation(""), UnmanagedMissing("", ""),
		VolumeFormer("", "", ""), Recoverable("", nil), VolumeUnfilled("", "", ""), ReplicaLost("", ""),
		ReplicaOnDownNode("", ""), BackedUp("", nil),
	}
	return slices.ContainsFunc(examples, func(wait *api.Phrase) bool { return wait.Code == p.GetCode() })
}

// What ties a task to a node, and to other tasks.
var (
	ItsFolder      = with1[string]("its_folder", "its folder %s")
	DataOfItsGroup = with1[string]("data_of_its_group", "%q of the services that it shares data with")
	ItsGroup       = with0("its_group", "a service that it shares data with")
	AwaitsCopy     = with1[string]("awaits_keepers", "waiting until the task that creates %q has its node")
	HasNotReported = with0("has_not_reported_volumes", "hasn't reported its volumes yet",
		"haven't reported their volumes yet")
	HasUnusableCopy = with1[string]("has_unusable_copy",
		"has a copy of volume %q that can't be used now", "have a copy of volume %q that can't be used now")
	FailsForGroup = with2[string, string]("fails_constraint_of_group",
		"fails %q of %s, which shares data with it", "fail %q of %s, which shares data with it")
)
