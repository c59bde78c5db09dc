package bootstrap

import (
	"cmp"
	"context"

	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"orch/cmd/internal/sshexec"
	"orch/engine/api"
	"orch/engine/membership/datadir"
)

// Values of Facts.Init and Facts.Cgroup, as probe.sh prints them. Other values
// of Init only matter to boot.sh.
const (
	initSystemd = "systemd"
	none        = "none"
)

// Values of Facts.DockerInstalled, as probe.sh prints them.
const (
	dockerEngine = "engine"
	dockerPodman = "podman"
)

// Facts are the state of a host before anything is changed.
type Facts struct {
	OS, Arch  string // as Go calls them
	Hostname  string
	Machine   string // machine-id
	Boot      string // boot-id
	Addresses []string
	Address   string        // the host's end of the SSH connection
	Skew      time.Duration // of its clock, relative to ours

	Init            string // systemd | openrc | sysv | cron | rc.local | none
	Cgroup          string // v1 | v2 | none
	Packages        string // the package manager; "": none is known
	Docker          string // its version; "": it doesn't answer
	DockerError     string // the client's output then
	DockerInstalled string // engine | podman, whose wrapper is called docker; "": neither
	Firewall        Firewall
	Disk            int64 // bytes free where the data will be
	IsDiskUnknown   bool  // df has failed or timed out
	Memory          int64 // bytes
	PortTaken       bool  // a program listens on the engine's port
	Helpers         []string

	Binary     string // SHA-256 of the installed binary, hex; "": not installed
	Unit       string // the same of the unit file
	Supervisor string // the same of the supervisor's script
	Version    string // of the installed binary
	CommandSet uint32 // the newest one that the installed binary supports; 0: it can't tell
	Data       bool   // the data folder exists
	OtherDir   string // the data folder of the node that the unit runs, if that is not Options.DataDir
	Elsewhere  string // another data folder of a node that other hosts can join
	State      bool   // the data folder has a log or a membership
	Enabled    bool   // the unit is, in systemd
	Lock       string // the owner of the host's lock; "": it is free
	Leftovers  []Leftover

	ServiceDir  string // the data folder that the unit or the supervisor names; "": neither was found
	OtherBinDir string // the folder of the binary that it names, if that is not Options.BinDir
	Kept        bool   // an earlier reset has recorded what it left in Docker

	Status   *api.HostStatus   // of the daemon; nil: it doesn't answer
	Process  *Process          // the one that uses the data folder; nil: none does
	Identity *identity         // from the data folder, if the daemon doesn't answer
	HostKey  string            // fingerprint
	Paths    map[string]string // by endpoint: whether the host reaches it; see reach

	ClusterName string            // from the data folder
	Advertise   string            // likewise: the host:port at which other hosts reach its node
	Restored    *datadir.Restored // likewise; nil: no cluster was restored here
	Rehearsed   string            // id of the cluster in its datadir.RehearsalFile
}

// usersPath is the file that lists the users of a host with their home folders.
const usersPath = "/etc/passwd"

// probe returns the facts about a host.
func probe(ctx context.Context, s *sshexec.Shell, o *Options) (*Facts, error) {
	unprivileged := sshexec.Shell{Transport: s.Transport} // sudo drops the variable
	connection, err := unprivileged.Output(ctx, `echo "$SSH_CONNECTION"`, nil)
	if err != nil {
		return nil, err
	}
	started := time.Now()
	out, err := s.Output(ctx, probeScript, nil,
		o.DataDir, o.binary(), unitPath, o.supervisor(), strconv.Itoa(o.Port), usersPath)
	if err != nil {
		return nil, fmt.Errorf("cannot probe the host: %w", err)
	}
	f, err := parseFacts(out, started)
	if err != nil {
		return nil, err
	}
	// The variable holds the client's address and port, and then the server's.
	if words := strings.Fields(connection); len(words) == 4 {
		f.Address = words[2]
	}
	if f.OtherDir != "" { // every command would overwrite or remove that node's unit
		return nil, fmt.Errorf("%s runs a node with the data folder %s\n  use %s",
			unitName, f.OtherDir, f.flagsFor(f.OtherDir))
	}
	f.HostKey = s.HostKey()
	if f.Data {
		f.Process, err = process(ctx, s, o)
	}
	return f, err
}

// architectures has Go's names for those of uname -m.
var architectures = map[string]string{
	"x86_64": archAMD64, "amd64": archAMD64, "aarch64": archARM64, "arm64": archARM64,
}

// parseFacts parses the output of probe.sh, which was started at a time. It
// skips the output of a login's profile.
func parseFacts(text string, started time.Time) (*Facts, error) {
	_, text, ok := strings.Cut("\n"+text, "\norch-probe-begin\n")
	text, _, ended := strings.Cut(text, "orch-probe-end")
	if !ok || !ended {
		return nil, errors.New("the output of the probe is incomplete: does the login shell print and exit by itself?")
	}
	v := map[string]string{}
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(strings.TrimRight(line, "\n"), "=")
		v[key] = strings.TrimSpace(value)
	}
	number := func(key string) int64 { n, _ := strconv.ParseInt(v[key], 10, 64); return n }
	f := &Facts{
		OS: strings.ToLower(v["os"]), Arch: cmp.Or(architectures[v["arch"]], v["arch"]),
		Hostname: v["hostname"], Machine: v["machine"], Boot: v["boot"],

		Init: v["init"], Cgroup: v["cgroup"], Packages: v["packages"],
		Docker: v["docker"], DockerError: v["docker_error"], DockerInstalled: v["docker_installed"],
		Disk: number("disk_kib") << 10, IsDiskUnknown: v["disk_kib"] == "", Memory: number("memory_kib") << 10,
		PortTaken: v["port"] == "taken", Helpers: strings.Fields(v["helpers"]),

		Binary: v["binary"], Unit: v["unit"], Supervisor: v["supervisor"], Version: v["version"],
		Data: v["data"] != "", Enabled: v["enabled"] == "enabled", Lock: v["lock"], OtherDir: v["other_dir"],
		Elsewhere: v["elsewhere"], State: v["state"] != "",

		ServiceDir: v["service_dir"], OtherBinDir: v["other_bin_dir"], Kept: v["kept"] != "",
	}
	for _, a := range strings.Fields(v["addresses"]) {
		if net.ParseIP(a) != nil {
			f.Addresses = append(f.Addresses, a)
		}
	}
	for i := 0; v["leftover_"+strconv.Itoa(i)] != ""; i++ {
		state, rest, _ := strings.Cut(v["leftover_"+strconv.Itoa(i)], " ")
		user, dir, _ := strings.Cut(rest, " ")
		f.Leftovers = append(f.Leftovers, Leftover{User: user, Dir: dir, Running: state == "running"})
	}
	if at := number("time"); at != 0 {
		f.Skew = time.Unix(at, 0).Sub(started.Truncate(time.Second))
	}
	if err := f.parseOrchOutput(v); err != nil {
		return nil, err
	}
	if v["rehearsal"] != "" {
		var rehearsed identity
		_ = json.Unmarshal([]byte(v["rehearsal"]), &rehearsed) // a damaged file counts, too
		f.Rehearsed = cmp.Or(rehearsed.ClusterID, "unknown")
	}
	return f, f.parseFolder(v["membership"], v["settings"], v["restored"])
}

// parseOrchOutput adds what the installed orch has printed for the probe. v has the probe's values by their keys.
func (f *Facts) parseOrchOutput(v map[string]string) error {
	if v["version_json"] != "" {
		var installed struct {
			CommandSet uint32 `json:"command_set"`
		}
		if err := json.Unmarshal([]byte(v["version_json"]), &installed); err != nil {
			return fmt.Errorf("cannot parse orch's version on the host: %w", err)
		}
		f.CommandSet = installed.CommandSet
	}
	if v["status"] != "" {
		s := &api.HostStatus{}
		if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(v["status"]), s); err != nil {
			return fmt.Errorf("cannot parse orch's status on the host: %w", err)
		}
		f.Status = s
	}
	if v["prepared"] != "" {
		f.Identity = &identity{}
		if err := json.Unmarshal([]byte(v["prepared"]), f.Identity); err != nil {
			return fmt.Errorf("cannot parse the identity in the host's data folder: %w", err)
		}
	}
	return nil
}

// parseFolder adds what the files of the data folder say. They name the host's cluster even if no orch on it can: it
// may be missing or locked.
func (f *Facts) parseFolder(membership, settings, restored string) error {
	m := &api.Membership{}
	if (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(membership), m) == nil {
		f.ClusterName = m.ClusterName
		if f.Identity == nil {
			f.Identity = &identity{NodeID: m.NodeId, ClusterID: m.ClusterId, Role: m.Role}
		}
	}
	var s datadir.Settings
	if json.Unmarshal([]byte(settings), &s) == nil {
		f.Advertise = s.Advertise
	}
	if restored == "" {
		return nil
	}
	if err := json.Unmarshal([]byte(restored), &f.Restored); err != nil {
		return fmt.Errorf("cannot parse the record of a restore in the host's data folder: %w", err)
	}
	return nil
}

// identity is the output of `orch host prepare`.
type identity struct {
	State     string `json:"state"` // new | founder | member
	NodeID    string `json:"node_id"`
	ClusterID string `json:"cluster_id"`
	Role      string `json:"role"`
	CSR       []byte `json:"csr"` // PKCS #10, DER
}

// member returns the cluster that the host is in, and its node there, or "".
func (f *Facts) member() (cluster, node, role string) {
	switch {
	case f == nil: // the host could not be probed
		return "", "", ""
	case f.Status.GetClusterId() != "":
		return f.Status.ClusterId, f.Status.NodeId, f.Status.Role
	case f.Identity != nil && f.Identity.ClusterID != "":
		return f.Identity.ClusterID, f.Identity.NodeID, f.Identity.Role
	}
	return "", "", ""
}

// clusterID returns the id of the cluster that the host is in, or "".
func (f *Facts) clusterID() string {
	cluster, _, _ := f.member()
	return cluster
}

// nodeID returns the id of the host's node, or "" if it is in no cluster.
func (f *Facts) nodeID() string {
	_, node, _ := f.member()
	return node
}

// role returns the role that the host has in its cluster, or "". Its line in the inventory may want another one.
func (f *Facts) role() string {
	_, _, role := f.member()
	return role
}

// isMemberOf reports whether the host is a node of a cluster. No host is in the cluster "".
func (f *Facts) isMemberOf(cluster string) bool { return cluster != "" && f.clusterID() == cluster }

// nodeAddress returns the address, without the port, at which other hosts reach the host's running node, or "".
func (f *Facts) nodeAddress() string {
	if f.Status.GetClusterId() == "" {
		return "" // it may join anew, and then gets the address from its line
	}
	host, _, _ := net.SplitHostPort(cmp.Or(f.Status.Address, f.Advertise)) // only an engine's status has one
	return host
}

// isDaemonUp reports whether the host was probed, and its daemon has responded.
func (f *Facts) isDaemonUp() bool { return f != nil && f.Status != nil }
