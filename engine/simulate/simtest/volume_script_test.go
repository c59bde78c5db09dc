package simtest_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
	"orch/engine/volume"
)

// volumeCommand runs the commands of transcripts that are about volumes and disks. Sizes are in MiB.
func (s *session) volumeCommand(t *testing.T, d *datadriven.TestData, arg func(int) string) error {
	option := func(key string) (value string) {
		d.MaybeScanArgs(t, key, &value)
		return value
	}
	mib := func(text string) uint64 {
		if text == "" {
			return 0
		}
		return uint64(number(t, text) * (1 << 20))
	}
	switch d.Cmd {
	case "oracle": // judges the tasks that start from now on
		s.oracle = simtest.NewOracle(s.World)
	case "volumes":
		s.out.WriteString(s.ShowVolumes())
	case "disks":
		s.out.WriteString(showDisks(s.World))
	case "data": // VOLUME size= change=
		s.Data[volumeID(arg(0))] = simulate.Data{Size: mib(option("size")), Change: mib(option("change"))}
	case "link":
		s.Link = mib(arg(0))
	case "disk-free": // NODE SIZE
		s.SetFree(arg(0), mib(arg(1)))
	case "disk-put": // NODE NAME|/PATH [empty]
		by := "operator"
		if d.HasArg("empty") {
			by = ""
		}
		s.PutCopy(arg(0), arg(1), by)
	case "disk-erase": // NODE NAME|/PATH
		s.erase(arg(0), arg(1))
	case "disk-wipe":
		s.erase(arg(0), "")
	case "move": // VOLUME [NODE] from= max-stop= force
		m := simulate.Move{Volume: volumeID(arg(0)), From: option("from"), Force: d.HasArg("force")}
		if len(d.CmdArgs) > 1 && d.CmdArgs[1].Vals == nil {
			m.To = arg(1)
		}
		if d.HasArg("max-stop") {
			m.MaxStop = duration(t, option("max-stop"))
		}
		return s.Move(m)
	case "import": // VOLUME node=
		return s.Import(volumeID(arg(0)), option("node"))
	case "cancel":
		return s.Cancel(volumeID(arg(0)))
	case "volume-rm", "undelete", "purge", "adopt", "abandon": // VOLUME node= generation=
		r := &api.VolumeRequest{Volume: volumeID(arg(0)), Node: option("node"), Force: d.HasArg("force")}
		if arg(0) == "stack" {
			r.Volume = api.StackOfSubject(r.Volume)
		}
		if d.HasArg("generation") {
			r.Generation = proto.Uint64(uint64(number(t, option("generation"))))
		}
		s.asking = true
		defer func() { s.asking = false }()
		return s.Act(volumeActions[d.Cmd], r)
	case "reboot":
		s.Reboot(arg(0))
	case "cut": // the leader doesn't notice until node-down
		s.Disconnect(arg(0))
	case "cut-at-commit": // NODE; it doesn't hear of the next commit of an operation
		describe, node := s.Committed, arg(0)
		s.Committed = func(v state.View, deltas []state.Delta) error {
			for _, d := range deltas {
				if row, _ := d.After.(*api.Volume); row.GetOperation().Committed() {
					s.Disconnect(node)
					s.Committed = describe
				}
			}
			return describe(v, deltas)
		}
	case "restart-agent":
		s.RestartAgent(arg(0))
	case "delay-reports": // NODE on|off
		s.DelayReports(arg(0), arg(1) == "on")
	case "command-set": // as the first command
		older := simulate.NewOlder(uint32(number(t, arg(0))))
		older.Strategy, older.Prober, older.Committed = s.Strategy, s.Prober, s.Committed
		older.Proposed = s.Proposed
		s.World = older
	case "upgrade":
		return s.Upgrade()
	default:
		return s.backupCommand(t, d, arg)
	}
	return nil
}

// erase deletes a copy behind the cluster's back, or all copies of a host if name is empty.
func (s *session) erase(host, name string) {
	if s.oracle != nil {
		s.oracle.Destroy(host, name)
	} else {
		s.Erase(host, name)
	}
}

var volumeActions = map[string]simulate.VolumeAction{
	"volume-rm": volume.Remove, "undelete": volume.Undelete, "purge": volume.Purge, "adopt": volume.Adopt,
	"abandon": volume.Abandon,
}

func volumeID(name string) string {
	if strings.Index(name, "/") > 0 { // it names its stack
		return name
	}
	return api.VolumeID(stack, name)
}

// mount adds a volume, or a folder if text starts with a slash, to a service. SLOT and NODE stand for placeholders.
func mount(t *testing.T, stack *api.StackSpec, svc *api.ServiceSpec, text string) {
	words := strings.Split(text, ":")
	placeholders := strings.NewReplacer("SLOT", api.TaskPlaceholder("slot"), "NODE", api.TaskPlaceholder("node"))
	name := placeholders.Replace(words[0])
	m := &api.Mount{Type: api.MountVolume, Source: name, Target: "/data" + strings.Repeat("2", len(svc.Task.Mounts))}
	declared := &api.VolumeSpec{Name: name}
	for _, word := range words[1:] {
		switch word {
		case "ro":
			m.ReadOnly = true
		case "shared":
			m.Shared, declared.Shared = true, true
		case "one":
			declared.Copies = api.CopiesOne
		case "per_node":
			declared.Copies = api.CopiesPerNode
		case "replica":
			declared.Replica = true
		case "delete":
			declared.OnRemove = api.OnRemoveDelete
		default:
			t.Fatalf("unknown option %q of a mount", word)
		}
	}
	svc.Task.Mounts = append(svc.Task.Mounts, m)
	if strings.HasPrefix(name, "/") {
		m.Type = api.MountBind
	} else if !slices.ContainsFunc(stack.Volumes, func(x *api.VolumeSpec) bool { return x.Name == name }) {
		stack.Volumes = append(stack.Volumes, declared)
	}
}

// showDisks returns what the disks really hold, and who has written it, as text.
func showDisks(w *simulate.World) string {
	var out strings.Builder
	for _, c := range w.Copies() {
		var writers []string
		for _, write := range c.Writes {
			if !slices.Contains(writers, write.By) {
				writers = append(writers, write.By)
			}
		}
		fmt.Fprintf(&out, "%s: %s: %s\n", c.Host, c.Name, cmp.Or(strings.Join(writers, " "), "empty"))
	}
	return out.String()
}
