package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/sshexec"
	"orch/engine/api"
	"orch/engine/membership/datadir"
	"orch/internal/testneed"
)

// After `orch cluster restore` on n1, its port is taken. That used to leave n2 as the first engine of a new cluster.
func TestNoClusterIsFoundedBesideAStranger(t *testing.T) {
	for probe, want := range map[string]string{
		"port=taken\nelsewhere=/root/.local/state/orch": "--data-dir /root/.local/state/orch",
		"unit=abc\nother_dir=/srv/orch":                 "--data-dir /srv/orch",
		"state=there\nmembership={damaged":              "has the files of a cluster that can't be read",
		"status={damaged":                               "cannot parse orch's status",
		`restored={"source": "a"}`:                      "a restore was interrupted on it",
	} {
		o, log := world(t, probe, wipedHost, wipedHost)
		r, err := Run(t.Context(), *o)
		require.ErrorContains(t, err, "there may be a cluster on n1 already", probe)
		require.Contains(t, fmt.Sprint(r.Findings), want)
		require.Empty(t, log.String(), probe)
	}
}

func TestProbeUnderstandsDataFoldersWithoutOrch(t *testing.T) {
	testneed.Time(t)
	dir := t.TempDir()
	write(t, 0o600, dir+"/data/membership.json", `{"cluster_id": "c", "cluster_name": "prod",`+"\n"+`"node_id": "1"}`)
	write(t, 0o600, dir+"/data/restored.json", `{"source": "a"}`)
	for home, settings := range map[string]string{"node": `{"advertise": "10.0.0.1:4747"}`, "standalone": "{}"} {
		write(t, 0o600, dir+"/"+home+"/.local/state/orch/membership.json", "{}")
		write(t, 0o600, dir+"/"+home+"/.local/state/orch/host.json", settings)
	}
	users := write(t, 0o644, dir+"/passwd", "a:x:1:1::"+dir+"/node:/bin/sh\nb:x:2:2::"+dir+"/standalone/:/bin/sh\n")
	for _, s := range shells(t) {
		out, err := exec.Command(s[0], append(s[1:], "-c", probeScript, "orch",
			dir+"/data", "none", "none", "none", "1", users)...).Output()
		require.NoError(t, err)
		f, err := parseFacts(string(out), time.Now())
		require.NoError(t, err)
		cluster, node, _ := f.member()
		require.Equal(t, []string{"c", "1", "prod", "a"}, []string{cluster, node, f.clusterName(), f.Restored.Source})
		require.Contains(t, string(out), "elsewhere="+dir+"/node/.local/state/orch\n")
		require.NotContains(t, string(out), "standalone")
	}
}

func TestRestoreNeedsEmptyHosts(t *testing.T) {
	const record = "\n" + `restored={"source": "a", "nodes": [{"id": "old", "name": "n2", "removed": true}]}`
	worker := `membership={"cluster_id": "c", "cluster_name": "prod", "node_id": "4", "role": "agent"}`
	for want, probes := range map[string][]string{
		`n2 is an engine of cluster "c"`:    {worker, runningHost("1", "engine", "running"), wipedHost},
		`n3 is a worker of cluster "prod"`:  {wipedHost, wipedHost, worker},
		"volumes of a rehearsal":            {wipedHost, `rehearsal={"cluster_id": "c"}`, wipedHost},
		"a restore needs all hosts":         {wipedHost, unreachableHost, wipedHost},
		"was restored from another backup":  {stoppedEngine("1") + strings.Replace(record, `"a"`, `"b"`, 1)},
		"n2 is still a node of the cluster": {stoppedEngine("1") + record, stoppedEngine("old"), wipedHost},
		"there may be a cluster on n2":      {wipedHost, "state=there" + record, wipedHost},
	} {
		o, log := world(t, probes...)
		o.Restore = &Restore{Source: "a"}
		_, err := Run(t.Context(), *o)
		require.ErrorContains(t, err, want)
		require.ErrorContains(t, err, "nothing was changed")
		require.Empty(t, log.String(), want)
	}
}

func TestRestoreContinues(t *testing.T) {
	const record = "\n" + `restored={"source": "a"}`
	for probe, want := range map[string]string{
		wipedHost:                   "upload identity restore service start verify",
		"state=there" + record:      "upload identity restore service start verify",
		stoppedEngine("1") + record: "service start verify",
	} {
		o, _ := world(t, probe, wipedHost, wipedHost)
		o.DryRun, o.Restore = true, &Restore{Source: "a"}
		r, err := Run(t.Context(), *o)
		require.NoError(t, err)
		var kinds []string
		for _, op := range r.Plans[0].Ops {
			kinds = append(kinds, op.Kind)
		}
		require.Equal(t, want, strings.Join(kinds, " "))
	}
}

func TestTheInventorysLabelsWin(t *testing.T) {
	former := &datadir.FormerNode{Labels: map[string]string{"disk": "hdd", "zone": "a"}}
	require.Equal(t, map[string]string{"disk": "ssd", "zone": "a"}, inherited(map[string]string{"disk": "ssd"}, former))
}

// fakeAPT installs the packages in $PACKAGES, and fails for others as apt-get(8) does, with the exit code 100.
const fakeAPT = `#!/bin/sh
for name; do :; done
case "$1 $PACKAGES " in
check* | update*) ;;
*" $name "*) echo "$name" >>"$LOG"; /bin/cp "$0" "${0%/*}/${name#openssh-client}" 2>/dev/null || : ;;
version*) ;;
*) echo "E: Unable to locate package $name" >&2; exit 100 ;;
esac
`

func TestInstallRestic(t *testing.T) {
	for name, c := range map[string]struct {
		packages, installed, warning string
		restore                      *Restore
	}{
		"both":                  {packages: "restic openssh-client", installed: "restic\nopenssh-client\n"},
		"no package":            {warning: "cannot install restic and ssh, which backups need: E: Unable to locate"},
		"no package, restoring": {restore: &Restore{Programs: []string{"restic"}}},
	} {
		dir, warning := onlyPrograms(t, map[string]string{"apt-get": fakeAPT}), ""
		script := resticScript
		resticScript = fmt.Sprintf("export PATH=%s LOG=%[1]s/log PACKAGES='%s'\n", dir, c.packages) + script
		o := &Options{Restore: c.restore, Report: func(e Event) { warning = e.Text }}
		h := &hostRun{run: &run{Options: o}, HostState: onThisMachine(&Host{Name: "a"})}
		h.Facts.Packages = "apt-get"
		err := h.restic(context.Background())
		resticScript = script
		installed, _ := os.ReadFile(dir + "/log")
		require.Equal(t, c.restore != nil, err != nil, "%s: %v", name, err)
		require.Equal(t, c.installed, string(installed), name)
		require.True(t, strings.HasPrefix(warning, c.warning) && (warning == "") == (c.warning == ""), warning)
	}
}

// sudoless is a host whose user isn't root and has no sudo.
type sudoless struct {
	canned
	sees string // the answer of unprivilegedScript
}

func (s sudoless) Run(_ context.Context, command string, _ io.Reader, stdout, _ io.Writer) (int, error) {
	fmt.Fprintln(stdout, sshexec.Mark)
	switch {
	case strings.HasSuffix(command, "id -u'"):
		fmt.Fprintln(stdout, "1000")
	case strings.Contains(command, "echo none") && s.sees != "":
		fmt.Fprintln(stdout, s.sees)
	default:
		return 1, nil
	}
	return 0, nil
}

func TestAHostWithoutSudoMayHaveACluster(t *testing.T) {
	for sees, isStranger := range map[string]bool{"none": false, "folder": true, "": true} {
		o, _ := world(t, wipedHost, wipedHost, wipedHost)
		dial := o.Dial
		o.DryRun, o.Dial = true, func(ctx context.Context, h sshexec.Destination) (sshexec.Transport, string, error) {
			if h.Address == o.Hosts[0].Address {
				return sudoless{sees: sees}, "ann", nil
			}
			return dial(ctx, h)
		}
		_, err := Run(t.Context(), *o)
		if isStranger {
			require.ErrorContains(t, err, "there may be a cluster on n1 already", sees)
		} else {
			require.NoError(t, err)
		}
	}
}

func TestLookingForOrchWithoutRoot(t *testing.T) {
	for want, files := range map[string][]string{
		"none": {"proc/1/comm"}, "hidden": {"proc/7/comm"}, "process": {"proc/1/comm", "proc/2/comm"},
		"folder": {"proc/1/comm", "lib/data/lock"}, "service": {"proc/1/comm", "unit"},
	} {
		dir := t.TempDir()
		for i, name := range files {
			write(t, 0o644, dir+"/"+name, []string{"init\n", "orch\n"}[i])
		}
		for _, s := range shells(t) {
			cmd := exec.Command(s[0], append(s[1:], "-c", unprivilegedScript, "orch",
				dir+"/lib/data", dir+"/unit", dir+"/supervisor", dir+"/proc")...)
			cmd.Env = append(os.Environ(), "HOME="+dir)
			out, err := cmd.Output()
			require.NoError(t, err)
			require.Equal(t, want+"\n", string(out))
		}
	}
}

// holder is a cluster whose node "old" is down, and holds volumes.
type holder struct{ Cluster }

func (holder) Nodes(context.Context) ([]*api.Node, error) {
	return []*api.Node{{Id: "old", Status: api.NodeDown}}, nil
}

// RemoveNode fails as clusterapi.Server.DeleteNode does.
func (holder) RemoveNode(context.Context, string) error {
	return connect.NewError(connect.CodeFailedPrecondition, errors.New(`node "n2" holds data`))
}

func TestAPredecessorThatHoldsVolumes(t *testing.T) {
	former := &datadir.FormerNode{ID: "old", Name: "n2", Labels: map[string]string{"disk": "fast ssd", "zone": "a"}}
	for want, restore := range map[string]*Restore{
		"which recovers the volumes": {}, "each volume, and `orch node rm n2`": nil,
	} {
		h := &hostRun{
			run:       &run{Options: &Options{Patience: time.Minute, Restore: restore}},
			HostState: &HostState{Host: &Host{Labels: map[string]string{"zone": "b"}}},
		}
		err := h.vacate(t.Context(), holder{}, former)
		require.ErrorContains(t, err, "holds data")
		require.ErrorContains(t, err, want)

		line := "10.0.0.2 label.zone=b " + strings.Split(err.Error(), "`")[1]
		hosts, err := Read(t.Context(), "-", strings.NewReader(line))
		require.NoError(t, err)
		require.Equal(t, "n2-new", hosts[0].Name)
		require.Equal(t, inherited(h.Labels, former), hosts[0].Labels)
	}
}
