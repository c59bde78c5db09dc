package backup

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume/operation"
)

// How a replay enters a plan: what stands for it, how an operator confirms it, and what the plan says about it.

// useHistory fills a part from its history, if it has one that serves the request. Otherwise it notes why not.
func (p *part) useHistory(v state.View, r *api.RestoreVolumeRequest, found Findings, now time.Time) {
	h := historyOf(v, p.track, found, now)
	if h == nil {
		return
	}
	c, newerDump := h.chooseReplay(r)
	confirmedDump := first(p.candidates, func(b *api.Backup) bool { return slices.Contains(r.Expected, b.Id) })
	if confirmedDump != nil && c.whyDump == "" {
		c = useDump("the confirmed plan names that backup")
	}
	switch {
	case c.refusal != nil:
		p.refusal = c.refusal
	case c.Replay == nil:
		p.chosen = cmp.Or(confirmedDump, newerDump)
		p.fallsBackToDump = true
		p.note("%s gets a backup instead of a replay of its history, because %s", p.id, c.whyDump)
		if newerDump != nil && p.chosen == newerDump {
			p.noteAlarmOfArchive(v)
		}
		if at := r.At.AsTime(); at.After(now) {
			p.note("%s is in the future, so %s only goes to the time of that backup", formatTime(at), p.id)
		}
		if len(p.candidates) == 0 {
			p.refusal = refuse(state.NotFound, "volume %q has no suitable backup, and %s; `orch backup ls %[1]s` "+
				"lists its backups", p.id, c.whyDump)
		}
	default:
		// The history may have responded for the plan, but not now. The replay is still held to that plan.
		confirmed, _ := confirmedPromise(r, p.id)
		if c.hasUnknownEnd() && confirmed.After(c.Replay.Promised.AsTime()) {
			c.Replay.Promised = timestamppb.New(confirmed)
		}
		p.setReplay(c.Content)
		p.noteLimits(r, c, now)
		if c.isEstimate && c.Replay.Until != nil && v.Stack(api.StackOfSubject(p.id)).GetStopped() {
			p.note("%s can't report its gaps while its stack is stopped, so if the replay falls short, start the "+
				"stack and try again", c.Replay.History)
		}
	}
}

// noteAlarmOfArchive says how to answer the archive of postgres() once its database has got a newer dump. The archive
// can't tell that the dump has its commits, so it offers a restore that would only drop later ones.
func (p *part) noteAlarmOfArchive(v state.View) {
	if h := v.HistoryOf(p.id); h.Commands == nil {
		p.note("if `orch doctor` then says that the database has other data, run `orch exec %s/%s pitr dismiss`, "+
			"not `pitr restore`", api.StackOfSubject(p.id), h.Service)
	}
}

// setReplay takes a part out of the matching of backups: it never gives up commits to match older files.
func (p *part) setReplay(c operation.Content) {
	p.replay = c
	p.chosen = standInForReplay(p.id, c)
	p.candidates = nil
}

// noteLimits says where a replay may be less than the operator expects.
func (p *part) noteLimits(r *api.RestoreVolumeRequest, c replayChoice, now time.Time) {
	promised := c.Replay.Promised.AsTime()
	if at := r.At.AsTime(); at.After(now) {
		p.note("%s is in the future, so %s only goes to the end of its history", formatTime(at), p.id)
	} else if at.Sub(promised) >= time.Second {
		p.note("%s is only known to reach %s, so %s may lack what was written from then until %s",
			c.Replay.History, formatTime(promised), p.id, formatTime(at))
	}
	if !c.isEstimate {
		return
	}
	doubt := fmt.Sprintf("%s hasn't confirmed that it has the time %s", c.Replay.History, formatTime(promised))
	wayOut := commandForBackup(r, p.id, "ID") + " takes a backup instead"
	if c.Replay.Until == nil && r.Recover {
		wayOut = "a second plan has the real loss"
	}
	if c.Replay.Until == nil {
		doubt = fmt.Sprintf("%s gets all that can be read of %s, which is estimated to reach at least %s",
			p.id, c.Replay.History, formatTime(promised))
	}
	p.note("%s; if it falls short, no data is replaced, and %s", doubt, wayOut)
}

// noteUnusedHistory names the command that would replay a part's history, for a request that asks for a backup.
func (p *part) noteUnusedHistory(v state.View, r *api.RestoreVolumeRequest) {
	h := v.HistoryOf(p.id)
	if h == nil {
		return
	}
	stack := api.StackOfSubject(p.id)
	other := fmt.Sprintf("`orch volume restore %s --at TIME` takes the stack to any second that it has", stack)
	if r.Recover {
		other = "without --backup, the recovery brings back all that it has"
	}
	p.note("%s gets a backup, and its history in %s isn't used; %s", p.id, api.VolumeID(stack, h.Volume), other)
}

// shortenedHistoryWarnings warns if a request takes a history back. A lost one that gets its newest backup needs no
// warning, as there is nothing better.
func shortenedHistoryWarnings(v state.View, r *api.RestoreVolumeRequest, c choice) []string {
	if !c.row.GetExists() {
		return nil
	}
	h := v.HistoryIn(c.row.Id)
	getsNewest := r.Backup == "" && r.At == nil
	if h == nil || (r.Recover && getsNewest) {
		return nil
	}
	stack := c.row.Stack()
	return []string{fmt.Sprintf("%s is the history of %s, and loses what it has recorded since %s; this doesn't "+
		"change %[2]s, which `orch volume restore %[4]s --at TIME` takes back", c.row.Id, api.VolumeID(stack, h.Of),
		formatTime(takenAt(c.backup)), stack)}
}

// forVolume returns a request as it applies to one volume. When all volumes of a node are recovered to a time, a
// history among them still gets its newest backup.
func forVolume(v state.View, r *api.RestoreVolumeRequest, id string) *api.RestoreVolumeRequest {
	isNamedAlone := r.Volume == id && r.From == ""
	if !r.Recover || isNamedAlone || v.HistoryIn(id) == nil {
		return r
	}
	r = proto.CloneOf(r)
	r.At = nil
	return r
}

// standInForReplay returns RestoredVolume.backup for a replay. Its id carries the promise into Expected, as a capture
// has no id yet. Older clients print the first eight characters.
func standInForReplay(volume string, c operation.Content) *api.Backup {
	return &api.Backup{
		Subject: volume, Id: replayIDPrefix(volume) + strconv.FormatInt(c.Replay.Promised.AsTime().UnixMicro(), 10),
		TakenAt: c.Replay.Promised, Target: c.Backup.GetTarget(), NodeName: c.Backup.GetNodeName(),
		Size: c.Backup.GetSize(),
	}
}

func replayIDPrefix(volume string) string { return "replayed:" + volume + ":" }

// confirmedPromise returns the time that a confirmed plan has promised for a volume's replay.
func confirmedPromise(r *api.RestoreVolumeRequest, volume string) (_ time.Time, isConfirmed bool) {
	for _, id := range r.Expected {
		digits, isOfVolume := strings.CutPrefix(id, replayIDPrefix(volume))
		if micros, err := strconv.ParseInt(digits, 10, 64); isOfVolume && err == nil {
			return time.UnixMicro(micros), true
		}
	}
	return time.Time{}, false
}

// keepsConfirmedPromise is fitsConfirmedPlan for a replay, which may have come to reach further in the meantime.
func keepsConfirmedPromise(replay *api.Replay, volume string, r *api.RestoreVolumeRequest) bool {
	if !hasConfirmedPlan(r) {
		return true
	}
	confirmed, isConfirmed := confirmedPromise(r, volume)
	return isConfirmed && !replay.Promised.AsTime().Before(confirmed)
}

// isSameReplay reports whether a replay in progress serves a request with --at. planned is what that request would
// start, or nil.
func isSameReplay(running, planned *api.Replay, r *api.RestoreVolumeRequest) bool {
	if running.Until == nil {
		return !r.At.AsTime().Before(running.Promised.AsTime())
	}
	isSameTime := running.Until.AsTime().Equal(r.At.AsTime().Truncate(time.Microsecond))
	return isSameTime || proto.Equal(running.Until, planned.GetUntil())
}

// commandForBackup returns the command, of the same kind as a request, that fills a volume from the given backup.
func commandForBackup(r *api.RestoreVolumeRequest, volume, backup string) string {
	if r.Recover {
		return fmt.Sprintf("`orch volume recover %s --backup %s`", volume, backup)
	}
	return fmt.Sprintf("`orch volume restore %s --backup %s`", volume, backup)
}

// afterRecovery returns the end of a warning that offers another backup. Without a terminal, and in the restore of a
// cluster, operators only read it once the volume is no longer lost.
func afterRecovery(r *api.RestoreVolumeRequest) string {
	if !r.Recover {
		return ""
	}
	return "; once the volume is recovered, use `restore` in place of `recover`"
}
