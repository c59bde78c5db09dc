package build

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"orch/engine/spec"
)

// Builders has the address of the Docker that builds for a platform, as in DOCKER_HOST. It is the value of a flag.
type Builders map[string]string

// Set adds a builder that is written as arm64=ssh://host or linux/arm64=ssh://host.
func (b *Builders) Set(text string) error {
	name, host, _ := strings.Cut(text, "=")
	address, err := url.Parse(host)
	if err != nil || !slices.Contains([]string{"ssh", "tcp", "unix"}, address.Scheme) ||
		address.Host+address.Path == "" {
		return errors.New("want an architecture and the address of a Docker, such as arm64=ssh://user@host")
	}
	platform, ok := spec.ParsePlatform(name)
	if !ok {
		return fmt.Errorf("unknown architecture %q: use Docker's name, such as amd64 or arm64", name)
	}
	if (*b)[platform] != "" {
		return fmt.Errorf("%s already has a builder", platform)
	}
	if *b == nil {
		*b = Builders{}
	}
	(*b)[platform] = host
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
