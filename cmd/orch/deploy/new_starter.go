package deploy

import (
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"orch/internal/lazyregexp"
	"orch/internal/sizelimit"
)

// The playbooks that `orch new` writes for a stack named NAME: anywhere, and beside a Dockerfile.
var (
	//go:embed starter.star
	starter string
	//go:embed starter_build.star
	buildStarter string
)

// stageOrPort matches the start of a stage in a Dockerfile, or the first port of an EXPOSE, if that is for TCP.
var stageOrPort = lazyregexp.New(`(?im)^[ \t]*(?:FROM\s|EXPOSE[ \t]+([1-9][0-9]{0,4})(?:/tcp)?(?:\s|$))`)

// starterFor returns the playbook to start from in a folder.
func starterFor(dir string) (string, error) {
	dockerfile, err := sizelimit.Text.ReadText(filepath.Join(dir, "Dockerfile"))
	if errors.Is(err, fs.ErrNotExist) {
		return starter, nil
	}
	if err != nil {
		return "", fmt.Errorf("cannot read the Dockerfile: %w", err)
	}
	port := "" // the first one of the last stage
	for _, m := range stageOrPort.FindAllStringSubmatch(string(dockerfile), -1) {
		startsStage := m[1] == ""
		if startsStage {
			port = ""
		} else if port == "" {
			port = m[1]
		}
	}
	if port == "" {
		return buildStarter, nil
	}
	return strings.NewReplacer(
		"To serve HTTP at http://127.0.0.1:8080, name the port that your program listens on,",
		"The port that the Dockerfile exposes is available at http://127.0.0.1:8080.",
		"    # and uncomment these lines.\n", "",
		"# ports = [port(80,", "ports = [port("+port+",",
		"# health = health.tcp(80)", "health = health.tcp("+port+")",
	).Replace(buildStarter), nil
}
