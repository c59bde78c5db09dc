// Package process runs tasks as supervised processes of this host. It doesn't need
// Docker, and needs root only for other users, mounts and limits.
//
// Each task has a small supervisor, the shim. It is this program in another process
// and session, so that it outlives the agent. The shim starts the command in a process
// group, writes its log, reaps its orphans and records its exit code. A Runtime has no
// state of its own: it finds tasks by their folders, and processes by id and start
// time. It is safe for concurrent use.
//
//	<Dir>/tasks/<task>/launch.json  the command and its settings (0600); variables with secrets are in taskfiles
//	                   state.json   shim and child, by pid and start time
//	                   exit.json    exit code, error and time
//	                   log, log.1, log.2   10 MiB each, "TIME STREAM F|P TEXT"
//	                   work/        working folder, unless the spec has one
//	<Dir>/volumes/<stack>/<volume>
//
// Under systemd, the shim and its task are in a scope unit of their own, in whose delegated
// subtree the task's cgroup is. Elsewhere that is below the cgroup "orch".
//
// Mounts, and files at paths outside the working folder, need root: the command then
// runs in its own mount namespace. If a target doesn't exist on the host, its deepest
// existing parent is replaced in that namespace by a tmpfs with the same entries. So
// nothing is left on the host, but files that the task creates directly in that folder
// are lost when it ends. Without root, a file is linked into the working folder. The
// path of every file is also in ORCH_SECRET_<NAME> or ORCH_CONFIG_<NAME>, that of
// every volume in ORCH_MOUNT_<NAME> (NAME in upper case, with "_" for all characters
// but letters and digits).
//
// A task of another user gets a namespace, too, if that user may not enter Dir: see passage.
package process
