package volumeop

import (
	"slices"
	"strings"

	"orch/engine/api"
)

// Step describes a step of operations.
type Step struct {
	Doing    Text
	HasWork  bool // the target reports a VolumeWork, unless a BackupRun does the operation's work
	HasBytes bool // its progress is measured in bytes
}

// Steps has all steps, by VolumeOperation.step.
var Steps = map[string]Step{
	api.VolumeCheck:     {Doing: "checking that {target} has room", HasWork: true},
	api.VolumePrepare:   {Doing: "preparing the tasks on {target}"},
	api.VolumeCopy:      {Doing: "copying the data", HasWork: true, HasBytes: true},
	api.VolumeReceive:   {Doing: "unpacking the archive on {target}", HasWork: true, HasBytes: true},
	api.VolumeRestoring: {Doing: "reading the backup on {target}", HasBytes: true},
	api.VolumeStop:      {Doing: "stopping the tasks on {source}"},
	api.VolumeLastPass:  {Doing: "copying the last changes", HasWork: true, HasBytes: true},
	api.VolumeStart:     {Doing: "starting the tasks on {target}"},
	api.VolumeMonitor:   {Doing: "monitoring the tasks"},
}

// IsFenced reports whether an operation goes on without its source, which is nil if it was removed.
func IsFenced(op *api.VolumeOperation, source *api.Node) bool {
	return Of(op).Fences && source.GetStatus() != api.NodeUp
}

// StepsOf returns the steps that an operation takes. Nobody can stop the tasks of a fenced source, so that step is
// left out unless it has begun.
func StepsOf(op *api.VolumeOperation, source *api.Node) []string {
	return slices.DeleteFunc(slices.Clone(Of(op).Steps), func(step string) bool {
		return step == api.VolumeStop && step != op.Step && IsFenced(op, source)
	})
}

// Text is wording that may have the placeholders {volume}, {source} and {target}.
type Text string

// Fill returns the text for the id of a volume and the names of two nodes.
func (t Text) Fill(volume, source, target string) string {
	return strings.NewReplacer("{volume}", volume, "{source}", source, "{target}", target).Replace(string(t))
}
