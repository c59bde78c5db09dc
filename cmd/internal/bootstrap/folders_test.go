package bootstrap

import (
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/internal/testneed"
)

// Lines of the probe's output.
const (
	nodeElsewhere    = "elsewhere=/opt/data\n"
	serviceElsewhere = nodeElsewhere + "service_dir=/opt/data\n"
	nodeHere         = "data=there\nservice_dir=/var/lib/orch\n" + `membership={"cluster_id": "c"}` + "\n"
)

func TestResetNamesForgottenFolders(t *testing.T) {
	for probe, flags := range map[string]string{
		nodeElsewhere + "binary=a":                                     "--data-dir /opt/data",
		serviceElsewhere + "binary=a\nsupervisor=b":                    "--data-dir /opt/data",
		serviceElsewhere + "supervisor=b\ndata=there":                  "--data-dir /opt/data",
		serviceElsewhere + "other_bin_dir=/opt/bin":                    "--data-dir /opt/data --bin-dir /opt/bin",
		nodeHere + "unit=a\nother_bin_dir=/opt/bin":                    "--bin-dir /opt/bin",
		nodeHere + "binary=a\nother_bin_dir=/opt/bin":                  "--bin-dir /opt/bin",
		"other_dir=/opt/data\nservice_dir=/opt/data\nother_bin_dir=/b": "--data-dir /opt/data --bin-dir /b",
	} {
		for _, dryRun := range []bool{false, true} {
			o, log := world(t, probe)
			o.DryRun = dryRun
			r, err := Reset(t.Context(), *o)
			require.NoError(t, err)
			require.Empty(t, r.Plans, probe)
			require.Empty(t, log.String(), probe)
			require.Len(t, r.Findings, 1, probe)
			require.Regexp(t, "use "+flags+"$", r.Findings[0].Text)
			if !dryRun {
				require.Len(t, r.Failed, 1, probe)
			}
		}
	}
}

func TestResetAcceptsItsOwnFolders(t *testing.T) {
	for name, probe := range map[string]string{
		"only a binary":               "binary=a",
		"a service without a node":    "supervisor=b\nservice_dir=/opt/data",
		"a node without a binary":     nodeHere,
		"a unit with a second binary": nodeHere + "unit=a\nbinary=a\nother_bin_dir=/usr/bin",
		"a node beside another":       nodeElsewhere + nodeHere,
		"a lock beside a node":        nodeElsewhere + "binary=a\nlock=bob",
		"a service beside a node":     nodeElsewhere + "unit=a\nservice_dir=/var/lib/orch",
		"kept volumes beside a node":  nodeElsewhere + "kept=there",
	} {
		o, _ := world(t, probe)
		o.DeleteData = true
		r, err := Reset(t.Context(), *o)
		require.NoError(t, err, name)
		require.Empty(t, r.Findings, name)
		require.Len(t, r.Plans, 1, name)
	}
}

func TestResetReturnsTheFlagsThatAllFailedHostsLack(t *testing.T) {
	otherBinDir := nodeHere + "supervisor=b\nservice_dir=/var/lib/orch\nother_bin_dir=/opt/bin"
	for flags, probes := range map[string][]string{
		"--data-dir /opt/data": {serviceElsewhere, serviceElsewhere},
		"--bin-dir /opt/bin":   {otherBinDir},
		"":                     {serviceElsewhere, otherBinDir},
	} {
		o, _ := world(t, probes...)
		r, err := Reset(t.Context(), *o)
		require.NoError(t, err)
		require.NotEmpty(t, r.Failed)
		require.Equal(t, flags, r.MissingFlags)
	}
}

func TestUpgradeNamesForgottenFolders(t *testing.T) {
	o, log := world(t, serviceElsewhere, "binary=a")
	_, err := Upgrade(t.Context(), *o)
	require.ErrorContains(t, err, "use --data-dir /opt/data\n  n2: no orch runs on it")
	require.Empty(t, log.String())
}

// The service names the folders even if orch is stopped.
func TestProbeReadsTheServicesFolders(t *testing.T) {
	testneed.Time(t)
	dir := t.TempDir()
	o := &Options{DataDir: dir + "/data", BinDir: dir + "/bin"}
	shell, err := os.ReadFile("/bin/sh")
	require.NoError(t, err)
	write(t, 0o755, o.binary(), string(shell))
	write(t, 0o755, o.supervisor(), o.supervise())
	write(t, 0o600, o.DataDir+"/membership.json", "{}")
	write(t, 0o600, o.DataDir+"/host.json", `{"advertise": "10.0.0.1"}`)
	check := func(unit, supervisor string) {
		for _, s := range shells(t) {
			out, err := exec.Command(s[0], append(s[1:], "-c", probeScript, "orch",
				dir+"/default", "none", unit, supervisor, "1", "none")...).Output()
			require.NoError(t, err, s)
			f, err := parseFacts(string(out), time.Now())
			require.NoError(t, err, s)
			require.Equal(t, o.DataDir, f.Elsewhere, s)
			require.Contains(t, string(out), "\nother_bin_dir="+o.BinDir+"\n", s)
		}
	}
	check("none", o.supervisor())
	check(write(t, 0o644, dir+"/unit", o.unit()), "none")

	// A supervisor in another folder is found through the running binary.
	cmd := exec.CommandContext(t.Context(), o.binary(), "-c", "echo started; read -r _")
	cmd.Args[0] = "sh"
	_, err = cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // it is killed
	_, err = out.Read(make([]byte, 1))
	require.NoError(t, err)
	check("none", "none")
}
