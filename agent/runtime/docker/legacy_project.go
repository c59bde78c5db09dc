package docker

import (
	"google.golang.org/protobuf/proto"

	"orch/agent/runtime/volumefiles"
	"orch/engine/api"
)

// This file serves the volumes of Compose projects that release 0.2.0 has deployed.

// legacyBase returns the files that 0.2.0 has delivered to a volume, or nil. That release kept them in the same kind
// of record as the files of an image.
func (r *Runtime) legacyBase(volume string) volumefiles.Files {
	record, isKnown := r.readRecord(volume)
	if !isKnown {
		return nil
	}
	return record.Base
}

// withLegacyDelivery sets DeliversEdits for a volume whose mount has files, which a leader of 0.2.0 doesn't do.
func withLegacyDelivery(declared *api.VolumeSpec, m *api.Mount) *api.VolumeSpec {
	if m.Files == "" || declared.DeliversEdits {
		return declared
	}
	declared = proto.CloneOf(declared)
	declared.DeliversEdits = true
	return declared
}
