package bootstrap

import _ "embed"

// Scripts that run on the hosts, as root. Each begins with its arguments.
var (
	//go:embed scripts/probe.sh
	probeScript string
	//go:embed scripts/firewall.sh
	firewallScript string
	//go:embed scripts/process.sh
	processScript string
	//go:embed scripts/listen.sh
	listenScript string
	//go:embed scripts/connect.sh
	connectScript string
	//go:embed scripts/lock.sh
	lockScript string
	//go:embed scripts/docker.sh
	dockerScript string
	//go:embed scripts/restic.sh
	resticScript string
	//go:embed scripts/put.sh
	putScript string
	//go:embed scripts/boot.sh
	bootScript string
	//go:embed scripts/remove.sh
	removeScript string
	//go:embed scripts/data.sh
	dataScript string
	//go:embed scripts/remains.sh
	remainsScript string
)

// unprivilegedScript runs as the user who has logged in.
//
//go:embed scripts/unprivileged.sh
var unprivilegedScript string

// supervisorTemplate is installed on hosts without systemd, with @BIN@ and @DIR@ filled in.
//
//go:embed scripts/supervise.sh
var supervisorTemplate string
