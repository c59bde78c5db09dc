// Package task holds an agent's model of one task, and the pure state machine that
// decides on its next action. The worker carries out the actions.
package task

import (
	"slices"
	"strings"
	"time"

	"orch/engine/api"
)

// Task is an assignment in the form for runtimes: url placeholders are resolved, and
// secrets and configs include their content.
type Task struct {
	ID       string // "tick/influxdb.1#3"
	Cluster  string // cluster id, for labels
	Stack    string
	Service  string // name in the stack
	Slot     string // "tick/influxdb.1"
	Job      bool   // it runs to completion
	Console  bool   // it runs the command of an operator instead of its own
	Terminal *Size  // initial size of a console's terminal, or nil
	Version  string
	Spec     *api.TaskSpec
	Files    []*api.TaskFile
	Networks []*api.TaskNetwork // of the task; never empty
	Volumes  []*api.VolumeSpec  // referenced by its mounts
	Labels   map[string]string  // of the service
	Network  string             // id of the task whose network it shares; empty: it has its own
	// SecretEnv has the names of the variables in Spec.Env that contain secrets, sorted. Runtimes must not write
	// their values to disks or logs, as far as they can.
	SecretEnv []string
	// If there are Secrets, the same goes for Spec.Entrypoint and Spec.Command.
	Secrets Secrets
	Aliases []string // further names of the service
	// Generations has the generation of each of its managed volumes, by volume id. Generation 0 is left out.
	Generations map[string]uint64
	// Claims has what the engine's records currently say about its volumes, by volume name.
	Claims      map[string]Claim
	ImageRights *api.ImageRights // nil: it may run any image that the node has
	// FilledFolders are its read-only folders that have had files on another node.
	FilledFolders []*api.FilledFolder
	// It starts with the data that the task InheritsFrom has in InheritedFolders, which are VOLUMEs of the image.
	InheritsFrom     string
	InheritedFolders []string
}

// HasFilesOfSlot reports whether a task has writable configs, whose changes the next task of its slot gets.
func (t *Task) HasFilesOfSlot() bool {
	isTemporary := t.Job || t.Console || IsScratch(t.ID)
	if t.Slot == "" || isTemporary {
		return false
	}
	isSidecar := MainID(t.ID) != t.ID // it may have another user, so it has its own copies
	return !isSidecar && slices.ContainsFunc(t.Files, (*api.TaskFile).GetWritable)
}

// ServiceID returns the id of the task's service, such as "shop/web".
func (t *Task) ServiceID() string { return t.Stack + "/" + t.Service }

// Owner returns the stack that a network of t belongs to: t's own or, if the network is shared, another.
func (t *Task) Owner(n *api.TaskNetwork) (stack string) {
	if stack, _, ok := strings.Cut(n.Id, "/"); ok {
		return stack
	}
	return t.Stack
}

// Stacks returns the stacks whose networks and volumes t uses, its own first.
func (t *Task) Stacks() []string {
	all := []string{t.Stack}
	for _, n := range t.Networks {
		if o := t.Owner(n); !slices.Contains(all, o) {
			all = append(all, o)
		}
	}
	return all
}

// ProjectVolume returns the volume of a mount if t has it and it follows a folder of a Compose project, or else nil.
func (t *Task) ProjectVolume(m *api.Mount) *api.VolumeSpec {
	for _, v := range t.Volumes {
		if m.Type == api.MountVolume && v.Name == m.Source && len(v.FileVersions) > 0 {
			return v
		}
	}
	return nil
}

// HasSource reports whether a mount's volume may have been filled from a Compose project or from the image.
func (t *Task) HasSource(m *api.Mount) bool {
	if m.FromImage || t.ProjectVolume(m) != nil {
		return true
	}
	return t.Spec.KeepImageVolumes && t.IsFilledByImage(m)
}

// IsFilledByImage reports whether a mount's volume starts empty, so that Docker fills it with what the image has at the
// mount's path.
func (t *Task) IsFilledByImage(m *api.Mount) bool {
	return m.Type == api.MountVolume && slices.ContainsFunc(t.Volumes, func(v *api.VolumeSpec) bool {
		isPlain := !v.External && v.Driver == "local" && len(v.Options) == 0
		return v.Name == m.Source && isPlain && len(v.Files) == 0
	})
}

// Readiness returns the check that decides when a task with the state o is ready, or nil if it is as soon as it runs:
// the check of its service or, if that has none, of its image. It isn't known before the container exists. Jobs have
// none, as nobody waits until they serve.
func (t *Task) Readiness(o Observed) *api.HealthCheck {
	switch {
	case t.Spec.GetHealth().GetType() == api.HealthNone:
		return nil
	case t.Spec.GetHealth() != nil:
		return t.Spec.Health
	case t.Job:
		return nil
	}
	return o.Health
}

// Phase is the state of a task's container or process.
type Phase int

// The phases, in order.
const (
	Absent  Phase = iota // it doesn't exist
	Created              // it exists and was never started
	Running
	Exited
)

// Observed is the state of a task as observed by its runtime.
type Observed struct {
	TaskID    string
	Version   string
	Phase     Phase
	RuntimeID string // container id, or pid
	ImageID   string // of a container: the first 12 digits, as Docker shows it
	// ImageContent is TaskStatus.image_content.
	ImageContent uint64
	Address      string // at which the node reaches the task: "172.18.0.3" or "127.0.0.1"
	Namespace    string // path of its network namespace; empty: that of the host
	StartedAt    time.Time
	EndedAt      time.Time
	ExitCode     int    // -1: unknown
	Error        string // more than the exit code: "killed: out of memory (limit 64 MiB)"
	StopSignal   string // of a container, which may have it from its image; empty: as in the task's spec
	// OutlastedGrace is set if the runtime knows that a stop had to kill processes. The exit code may not show that,
	// because a start script exits at the signal even if the program behind it doesn't.
	OutlastedGrace bool
	// What the image of a container declares: its health check, or nil; and the paths where it keeps data and nothing
	// is mounted, so that the data is deleted with the container.
	Health    *api.HealthCheck
	Unmounted []string
	Processes Processes
	// The platforms of a failed container's image and of its runtime, such as linux/arm64; empty: unknown.
	ImagePlatform, NodePlatform string
}

// Code returns the exit code to report for a task that is over: -1 unless it has run and exited.
func (o Observed) Code() int32 {
	if o.Phase != Exited {
		return -1
	}
	return int32(o.ExitCode)
}

// Processes identifies the processes of a running task, so that what they use can be read from /proc.
type Processes struct {
	PID     int    // of the first one; 0: none, or unknown
	Cgroup  string // the path of the cgroup that the task has to itself contains this
	Reaper  int    // the pid of a process task's supervisor, which adopts orphans; 0 for a container
	Network bool   // they have a network namespace to themselves
}

// Place is where a task writes to its host's disks.
type Place struct {
	Kind string // api.ConsumerLayer, api.ConsumerLog or api.ConsumerVolume
	// Path is a folder of the host. For a log, it is the beginning of the paths of its files.
	Path   string
	Target string // of a volume: where the task has it mounted
}

// Line is one line of a task's output, without its newline.
type Line struct {
	Stream string // stdout | stderr
	Time   time.Time
	Text   []byte
}

// LogOptions select lines of a task's output.
type LogOptions struct {
	Follow bool      // continue with new lines until the task has ended
	Tail   int       // how many existing lines, counted from the end; negative: all
	Since  time.Time // zero: from the first line that is kept
	// MaxLine is the length in bytes at which a line is split, at the end of one of the runtime's entries; 0: never.
	MaxLine int
}
