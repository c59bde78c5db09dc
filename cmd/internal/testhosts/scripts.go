package testhosts

import _ "embed"

// Scripts that set up hosts; each begins with its arguments. They run with
// `sh -e`, except for holdScript, which sets that itself.
var (
	//go:embed scripts/apt.sh
	aptScript string
	//go:embed scripts/docker.sh
	dockerScript string
	//go:embed scripts/hold.sh
	holdScript string
	//go:embed scripts/freeze.sh
	freezeScript string
	//go:embed scripts/host.sh
	hostScript string
	//go:embed scripts/network.sh
	networkScript string
	//go:embed scripts/nat.sh
	natScript string
	//go:embed scripts/cloud.sh
	cloudScript string
	//go:embed scripts/rented.sh
	rentedScript string
	//go:embed scripts/sshd.sh
	sshdScript string
)
