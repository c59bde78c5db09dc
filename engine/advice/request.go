package advice

import (
	"maps"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/state"
	"orch/engine/volume"
	"orch/engine/volume/operation"
	"orch/engine/volume/place"
	"orch/internal/shellwords"
)

// The requests that are one call of the API. Each builds its command line from the values that it tries.

// Adopt is `orch volume adopt`. volume.RequestFor returns the request for a row.
func Adopt(r *api.VolumeRequest) Request {
	request := changeCopy("adopt", r, volume.Adopt)
	request.discardsData = r.Only
	return request
}

// Abandon is `orch volume abandon`.
func Abandon(r *api.VolumeRequest) Request {
	return changeCopy("abandon", r, volume.Abandon).discarding()
}

// Undelete is `orch volume undelete`.
func Undelete(r *api.VolumeRequest) Request {
	return changeCopy("undelete", r, volume.Undelete).discarding()
}

// RemoveVolume is `orch volume rm`. node may be empty.
func RemoveVolume(id, node string) Request {
	return changeCopy("rm", &api.VolumeRequest{Volume: id, Node: node}, volume.Remove).discarding()
}

type volumeDecision func(v state.View, r *api.VolumeRequest, by string, now time.Time) (*api.ChangeVolumes, error)

func changeCopy(verb string, r *api.VolumeRequest, decide volumeDecision) Request {
	command := strings.TrimSpace("orch volume " + verb + " " + shellwords.Quote(r.Volume) + " " + volume.Flags(r))
	if r.Only {
		command += " --only"
	}
	if r.Force {
		command += " --force"
	}
	return Request{command: command, run: func(t *Trial) error {
		change, err := decide(t.view, r, operator, t.now)
		if err != nil || change == nil {
			return err
		}
		return t.apply(volume.Command(change))
	}}
}

// Move is `orch volume move` for a row. If to is nil, the engine chooses the node.
func Move(v state.View, row *api.Volume, to *api.Node) Request {
	command := strings.TrimSpace("orch volume move " + shellwords.Quote(row.Id) + " " + to.GetName())
	if len(liveCopies(v, row.Id)) > 1 {
		command += flag("--node", row.NodeName)
	}
	return Request{command: command, run: func(t *Trial) error {
		r := operation.MoveRequest{ID: t.operationID(), By: operator, Volume: row.Id, From: row.NodeId, To: to.GetId()}
		started, err := operation.Move(t.view, r, t.now)
		if err != nil {
			return err
		}
		t.markLeaving(started)
		if started.Change == nil {
			return nil // it is in progress already
		}
		t.assumeEmptyTargets(started)
		return t.apply(volume.Command(started.Change))
	}}
}

// assumeEmptyTargets notes the folders and external volumes of a move. They keep their names, and the target's agent
// overwrites nothing. The state doesn't know what it has there.
func (t *Trial) assumeEmptyTargets(move *operation.Started) {
	target := t.view.Node(move.Operation.Target)
	for _, row := range move.Rows {
		if row.Kind != api.VolumeManaged {
			t.assumptions = append(t.assumptions, target.Name+" has no files in "+place.Described(row.Name()))
		}
	}
}

// Restore is `orch volume restore`, or `orch volume recover` if the request says so.
func Restore(r *api.RestoreVolumeRequest) Request {
	command := "orch volume restore "
	if r.Recover {
		command = "orch volume recover "
	}
	command += shellwords.Quote(r.Volume) + flag("--from", r.From) + flag("--backup", r.Backup)
	if r.At != nil {
		command += flag("--at", r.At.AsTime().Format(time.RFC3339Nano))
	}
	command += flag("--as", r.As) + flag("--node", r.Node)
	return Request{command: command, discardsData: true, run: func(t *Trial) error {
		plan, err := backup.Restore(t.view, r, t.operationID(), operator, t.now)
		if err != nil {
			return err
		}
		if r.Recover {
			t.markLeaving(plan.Started)
		}
		// A node's figure includes the earlier recoveries of the same request, so it replaces theirs.
		maps.Copy(t.shortfalls, plan.RestoreShortfalls(t.view))
		return t.changeBackups(plan.Changes())
	}}
}

// Recover is `orch volume recover` for a row.
func Recover(v state.View, row *api.Volume) Request {
	r := &api.RestoreVolumeRequest{Volume: row.Id, Recover: true}
	if len(liveCopies(v, row.Id)) > 1 {
		r.From = row.NodeName
	}
	return Restore(r)
}

// RunBackup is `orch backup run`. node may be empty.
func RunBackup(subject, node string) Request {
	command := "orch backup run " + shellwords.Quote(subject) + flag("--node", node)
	return Request{command: command, run: func(t *Trial) error {
		r := &api.RunBackupRequest{Subject: subject, Kind: api.RunBackup, Node: node}
		_, change, err := backup.Request(t.view, r, operator, t.now)
		if err != nil {
			return err
		}
		return t.changeBackups(change)
	}}
}

// Signal is `orch rollout promote`, `resume`, `retry` or `abort` for the service with an id.
func Signal(service, signal string) Request {
	return Request{command: "orch rollout " + signal + " " + service, run: func(t *Trial) error {
		s := &api.SignalRollout{ServiceId: service, Signal: signal, By: operator}
		return t.apply(&api.Command{Kind: &api.Command_SignalRollout{SignalRollout: s}})
	}}
}

func (r Request) discarding() Request {
	r.discardsData = true
	return r
}

func (t *Trial) changeBackups(c *api.ChangeBackups) error {
	if c == nil {
		return nil // it is in progress already
	}
	return t.apply(&api.Command{Kind: &api.Command_ChangeBackups{ChangeBackups: c}})
}

func (t *Trial) markLeaving(started *operation.Started) {
	for _, row := range started.Rows {
		t.leaving[row.Key()] = true
	}
}

// flag returns a flag with a space before it, or "" if it has no value.
func flag(name, value string) string {
	if value == "" {
		return ""
	}
	return " " + name + " " + shellwords.Quote(value)
}

func liveCopies(v state.View, id string) (rows []*api.Volume) {
	for _, row := range v.Copies(id) {
		if !row.InTrash() {
			rows = append(rows, row)
		}
	}
	return rows
}
