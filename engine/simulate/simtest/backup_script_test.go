package simtest_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/simulate"
	"orch/engine/spec"
)

// backupCommand runs the commands of transcripts that are about backups. A subject is a volume, "cluster", or
// "stack" for all volumes.
func (s *session) backupCommand(t *testing.T, d *datadriven.TestData, arg func(int) string) error {
	option := func(key string) (value string) {
		d.MaybeScanArgs(t, key, &value)
		return value
	}
	subject := func() string {
		switch arg(0) {
		case api.ClusterSubject:
			return arg(0)
		case "stack":
			return api.StackOfSubject(volumeID(""))
		}
		return volumeID(arg(0))
	}
	v := s.State.View()
	nth := func() string { return backup.Unexpired(v, subject())[int(number(t, cmp.Or(option("nth"), "1")))-1].Id }
	switch d.Cmd {
	case "target": // NAME every=
		return s.AddTarget(arg(0), duration(t, cmp.Or(option("every"), "1h")))
	case "target-fault": // NAME message=...|hangs; without a message it ends
		s.TargetFault(arg(0), option("message"))
	case "restic": // NODE on|off
		facts := proto.CloneOf(v.NodeNamed(arg(0)).Facts)
		facts.Restic = map[string]string{"on": simulate.Restic}[arg(1)]
		return s.NodeSet(arg(0), &api.SetNode{Facts: facts})
	case "backups": // [SUBJECT]
		if len(d.CmdArgs) == 0 {
			s.out.WriteString(showBackups(s.World, ""))
		} else {
			s.out.WriteString(showBackups(s.World, subject()))
		}
	case "backup", "verify": // SUBJECT node=
		return s.RunBackup(&api.RunBackupRequest{Subject: subject(), Kind: d.Cmd, Node: option("node")})
	case "backup-cancel":
		return s.ChangeBackups(backup.Cancel(v, subject(), "ann", s.Now))
	case "backup-rm": // SUBJECT nth=; all if that is left out
		var ids []string
		if d.HasArg("nth") {
			ids = []string{nth()}
		}
		return s.ChangeBackups(backup.Delete(v, subject(), ids, s.Now))
	case "restore", "recover": // VOLUME node= from= as= nth= ago=
		r := &api.RestoreVolumeRequest{
			Volume: subject(), Node: option("node"), From: option("from"), Recover: d.Cmd == "recover",
		}
		if d.HasArg("as") {
			r.As = volumeID(option("as"))
		}
		if d.HasArg("nth") {
			r.Backup = nth()
		}
		if d.HasArg("ago") {
			r.At = timestamppb.New(s.Now.Add(-duration(t, option("ago"))))
		}
		return s.restore(r)
	case "damage": // SUBJECT nth=, from the newest
		s.Damage(nth())
	case "skip": // like tick, without output
		defer s.out.Reset()
		return s.Advance(duration(t, arg(0)))
	default:
		return s.refreshCommand(t, d, arg)
	}
	return nil
}

// restore starts a restore, and prints its plan.
func (s *session) restore(r *api.RestoreVolumeRequest) error {
	plan, err := s.Restore(r)
	if err != nil {
		return err
	}
	for _, v := range plan.Volumes {
		lost := "nothing"
		if v.WrittenUntil != nil {
			lost = v.WrittenUntil.AsTime().Sub(v.Backup.TakenAt.AsTime()).Round(time.Second).String()
		}
		fmt.Fprintf(&s.out, "plan: %s on %s gets %s from %s, and loses %s\n",
			v.Id, v.Node, v.Backup.ShortID(), v.Backup.NodeName, lost)
	}
	for _, w := range plan.Warnings {
		fmt.Fprintln(&s.out, "warning: "+w)
	}
	return nil
}

// declareBackup gives the last volume of a service a backup: TARGET, followed by any of every:1h, hourly:24, daily:14,
// verify:JOB, verify-every:24h, timeout:12h, and stop, live or dump.
func declareBackup(t *testing.T, stack *api.StackSpec, svc *api.ServiceSpec, words []string) {
	b := &api.BackupSpec{
		Target: words[0], Every: simulate.Duration(duration(t, "1h")), Keep: &api.BackupKeep{Hourly: 24},
		Consistency: api.ConsistencyPause, Service: svc.Name, MaxPause: simulate.Duration(duration(t, "30s")),
		Timeout: simulate.Duration(duration(t, "12h")),
	}
	for _, word := range words[1:] {
		switch key, value, _ := strings.Cut(word, ":"); key {
		case "every":
			b.Every = simulate.Duration(duration(t, value))
		case "timeout":
			b.Timeout = simulate.Duration(duration(t, value))
		case "hourly":
			b.Keep.Hourly = uint32(number(t, value))
		case "daily":
			b.Keep.Daily = uint32(number(t, value))
		case "verify":
			b.Verify = value
		case "verify-every":
			b.VerifyEvery = simulate.Duration(duration(t, value))
		case api.ConsistencyDump:
			b.Consistency, b.Dump, b.Restore = key, []string{"dump"}, []string{"load"}
		case api.ConsistencyLive, api.ConsistencyStop:
			b.Consistency = key
		default:
			t.Fatalf("unknown option %q of a backup", word)
		}
	}
	spec.DeclaredVolume(stack, svc.Task.Mounts[len(svc.Task.Mounts)-1].Source).Backup = b
}

// showBackups returns the statuses of all backups or, for a subject, its backups with their writers, as text.
func showBackups(w *simulate.World, subject string) string {
	v := w.State.View()
	var out strings.Builder
	for _, b := range v.BackupsOf(subject) {
		facts := []string{b.TakenAt.AsTime().Format(simulate.BackupTime), b.Copy, b.By}
		if b.Check != nil {
			result := map[bool]string{true: "verified", false: "refuted"}[b.Check.Ok]
			facts = append(facts, result+" on "+b.Check.NodeName)
		}
		if b.ExpiredAt != nil {
			facts = append(facts, "expired")
		}
		if content, _ := w.ResticSnapshot(b.Id); len(content) > 0 {
			facts = append(facts, "last written by "+content[len(content)-1].By)
		}
		fmt.Fprintln(&out, strings.Join(strings.Fields(strings.Join(facts, " ")), " "))
	}
	for _, st := range backup.Statuses(v, w.Now, "") {
		if subject != "" {
			break
		}
		last := "none"
		if st.Last != nil {
			last = st.Last.TakenAt.AsTime().Format(simulate.BackupTime)
		}
		fmt.Fprintf(&out, "%s to %s: %s, %d kept, last %s\n",
			simulate.SubjectLabel(st.Subject, st.Copy), st.Target, st.State, st.Count, last)
		if st.Problem != "" {
			fmt.Fprintf(&out, "  %s\n  advice: %s\n", st.Problem, cmp.Or(st.Advice, "none"))
		} else if st.WaitsFor != "" {
			fmt.Fprintf(&out, "  waiting: %s\n", st.WaitsFor)
		}
	}
	return out.String()
}
