package compat

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
)

var rewrite = flag.Bool("rewrite", false, "add what is new to the lists in testdata/surface; for releases")

var checkout = flag.String("checkout", "", "with -rewrite: record commands, language, behavior and Go names from "+
	"the `folder` of an earlier release, with its bin/orch")

// surface is a set of lines. Each one states a single fact, so that an addition changes no line.
type surface map[string]bool

func (s surface) add(format string, args ...any) { s[fmt.Sprintf(format, args...)] = true }

// subject is the version of orch whose surface is listed.
type subject struct {
	binary string
	root   string // of its sources
}

// parts has a function for each list in testdata/surface.
var parts = map[string]func(*testing.T, subject, surface){
	"commands": listCommands,
	"language": listLanguage,
	"behavior": listBehavior,
	"proto":    listProto,
	"go":       listGoNames,
	"json":     listJSON,
	"http":     listRoutes,
	"metrics":  listMetrics,
}

const onlyWide = "only in 5521930; 0.1.0 has it with -o wide"

const namedRisks = "accept and risks replace it, as the changelog says"

// lost has the lines that can't be kept, with the reasons.
var lost = map[string]string{
	"secret(mode) defaults to 0o400":     "only in 5521930; the services that it deployed keep that mode",
	"rollout(parallelism) defaults to 1": "batches grow by default; the changelog says how to keep the old ones",

	"service(at_most_one) defaults to False": "it is on for shared storage; the changelog says how to turn it off",
	"job(at_most_one) defaults to False":     "None means the same for a job",

	"service(keep_image_volumes) defaults to False": "the data is kept; the changelog says how to turn that off",
	"job(keep_image_volumes) defaults to False":     "None means the same for a job",

	"port(keep_client_address) defaults to False": "the address is kept; the changelog says how to turn that off",

	"orch.v1.ApplyRequest.guard_checkout = 20 bool":       namedRisks,
	"orch.v1.ApplyRequest.guard_data = 15 bool":           namedRisks,
	"orch.v1.ApplyRequest.guard_passwords = 21 bool":      namedRisks,
	"orch.v1.ApplyResponse.lockouts = 20 repeated string": namedRisks,
	"orch.v1.ApplyResponse.replacement = 19 string":       namedRisks,
	"api.ApplyRequest.GuardCheckout bool":                 namedRisks,
	"api.ApplyRequest.GuardData bool":                     namedRisks,
	"api.ApplyRequest.GuardPasswords bool":                namedRisks,
	"api.ApplyResponse.Lockouts []string":                 namedRisks,
	"api.ApplyResponse.Replacement string":                namedRisks,

	"no cluster: orch down --yes: exits with 1":                      "only in 5521930; 0.1.0 exits with 0",
	"running: orch volume ls -o wide: column 4 of VOLUME is RUNTIME": "only in 5521930; 0.1.0 has SIZE there",
	"running: orch volume ls -o wide: column 5 of VOLUME is PLACE":   "only in 5521930; 0.1.0 has STATE there",

	// Scripts for 0.1.0 may read the last column, so none can be appended.
	"running: orch node ls: column 6 of NAME is LABELS":               onlyWide,
	"running: orch node ls: column 7 of NAME is RUNTIMES":             onlyWide,
	"running: orch node ls: column 8 of NAME is WHY":                  onlyWide,
	"running: orch stack releases app: column 7 of RELEASE is REASON": onlyWide,

	"orch test: output": "a later release has Output, and Go's decoders ignore case: they would fail on this list",
}

func TestNothingVanishes(t *testing.T) {
	t.Parallel()
	for name, list := range parts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			now, path := surface{}, "testdata/surface/"+name+".txt"
			if *checkout == "" {
				list(t, subject{e2e.Orch(), e2e.Root}, now)
			} else if name == "commands" || name == "language" || name == "behavior" || name == "go" {
				list(t, subject{*checkout + "/bin/orch", *checkout}, now)
			}
			promised := strings.Split(strings.TrimSpace(e2e.Read(t, path)), "\n")
			require.True(t, slices.IsSorted(promised), "%s isn't sorted", path)
			for _, line := range promised {
				if !now[line] && lost[line] == "" && *checkout == "" {
					t.Errorf("a release had this, so it must stay: %s", line)
				}
				now[line] = true
			}
			if *rewrite {
				text := strings.Join(slices.Sorted(maps.Keys(now)), "\n") + "\n"
				require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
			}
		})
	}
}
