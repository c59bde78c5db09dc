package build

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
)

// Builders has the address of the Docker that builds for a platform, as in DOCKER_HOST. It is the value of a flag.
type Builders map[string]string

// architectures are those that Go, and so Docker, names on Linux.
var architectures = []string{
	"amd64", "arm64", "arm", "386", "loong64", "mips", "mipsle", "mips64", "mips64le", "ppc64", "ppc64le", "riscv64",
	"s390x",
}

// Set adds a builder that is written as arm64=ssh://host or linux/arm64=ssh://host.
func (b *Builders) Set(text string) error {
	platform, host, _ := strings.Cut(text, "=")
	address, err := url.Parse(host)
	if err != nil || !slices.Contains([]string{"ssh", "tcp", "unix"}, address.Scheme) ||
		address.Host+address.Path == "" {
		return errors.New("want an architecture and the address of a Docker, such as arm64=ssh://user@host")
	}
	arch := architecture(platform)
	if !slices.Contains(architectures, arch) {
		return fmt.Errorf("unknown architecture %q: use Docker's name, such as amd64 or arm64", platform)
	}
	if (*b)["linux/"+arch] != "" {
		return fmt.Errorf("%s already has a builder", arch)
	}
	if *b == nil {
		*b = Builders{}
	}
	(*b)["linux/"+arch] = host
	return nil
}

func (b *Builders) String() string {
	var all []string
	for _, platform := range slices.Sorted(maps.Keys(*b)) {
		all = append(all, architecture(platform)+"="+(*b)[platform])
	}
	return strings.Join(all, ",")
}

// Type names the flag's value in help texts.
func (b *Builders) Type() string { return "arch=host" }

func architecture(platform string) string { return strings.TrimPrefix(platform, "linux/") }
