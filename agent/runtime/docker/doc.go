// Package docker runs tasks as containers of the Docker daemon on this node. No
// other package imports Docker's client.
//
// It has no state that must survive: containers, networks and volumes carry the
// labels below, by which they are found after a restart of the agent. Its caches
// (known images, created networks) only save round trips, and are dropped as soon as
// Docker contradicts them. A Runtime is safe for concurrent use.
//
// The package uses these terms:
//   - The traits of a daemon are how it differs from Docker Engine that runs as root on this host (daemon.go).
//   - A stored image is one that the cluster's engines keep. It is loaded from them, and never pulled (stored.go).
//   - A holder is the container that keeps the network of a task with sidecars (sidecar_network.go).
//   - A guest is a container on a stack's network that doesn't belong to the cluster (network_guests.go).
//   - A mark is an environment variable by which the processes of a command are found (kill.go).
//   - A marker is an empty volume that records how far another volume has been filled (volume_files.go).
//   - A former volume is one that a stack has taken over under its old name, as from Docker Compose (writers.go).
//   - A scratch task is a temporary copy of a service that works on restored data (agent/backup/scratch).
//   - A lookup is metered if the registry counts it as a pull, which Docker Hub limits (digest.go).
//   - A task borrows a volume that orch manages if it declares that volume as external (writers.go).
package docker

// Labels of all containers, networks and volumes that this package creates, in
// addition to the service's own. Playbooks can't set labels that begin with "orch.".
const (
	labelCluster  = "orch.cluster"
	labelTask     = "orch.task"
	labelVersion  = "orch.version"
	labelStack    = "orch.stack"
	labelService  = "orch.service"
	labelSlot     = "orch.slot"
	labelNode     = "orch.node"
	labelNetwork  = "orch.network"
	labelVolume   = "orch.volume"
	labelOnRemove = "orch.on_remove"
	// labelGeneration is on volumes whose generation isn't 0.
	labelGeneration = "orch.generation"
	// labelFiles is on volumes that were created to start with files.
	labelFiles = "orch.files"
	// labelDigest is on the marker of such a volume that no task has written to yet.
	labelDigest = "orch.files-digest"
	// labelBorrows is on containers that write to managed volumes as external ones, without sharing them.
	labelBorrows = "orch.borrows"
)
