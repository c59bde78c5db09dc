package hosts

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
)

// tick: real InfluxDB on one host and real Telegraf on all. Their traffic crosses hosts, on each runtime.
func (w *world) tick() {
	root, err := filepath.Abs("../../..")
	e2e.Must(w.T, err)
	demo := filepath.Join(w.Dir, "demo")
	build := e2e.Command(w.T, "go", "build", "-o", demo, "./cmd/demo")
	build.Dir = root
	out, err := build.CombinedOutput()
	if err != nil {
		w.Fatalf("%v\n%s", err, out)
	}
	playbook := filepath.Join(w.Dir, "tick.star") // where all hosts see it
	for _, name := range []string{"tick.star", "telegraf.conf.tmpl"} {
		content, err := os.ReadFile(filepath.Join(root, "playbooks", name))
		e2e.Must(w.T, err)
		e2e.Must(w.T, os.WriteFile(filepath.Join(w.Dir, name), content, 0o644))
	}
	for _, runtime := range []string{"docker", "process"} {
		var params []string
		for _, h := range w.Hosts {
			prepare := e2e.Command(w.T, demo, "-prepare", "-build", "-runtime", runtime)
			prepare.Env = append(os.Environ(), "DOCKER_HOST=unix://"+h.Docker)
			out, err := prepare.Output()
			e2e.Must(w.T, err)
			params = strings.Fields(string(out))
		}
		cache, err := os.UserCacheDir()
		e2e.Must(w.T, err)
		if built := filepath.Join(cache, "orch", "demo", "bin"); runtime == "process" {
			e2e.Must(w.T, os.MkdirAll(w.Programs(), 0o755))
			for _, name := range []string{"influxd", "telegraf", "dashboard"} {
				e2e.CopyProgram(w.T, filepath.Join(built, name), filepath.Join(w.Programs(), name))
			}
		}
		ports := []string{"--set", "influxdb_port=9086", "--set", "dashboard_port=9088"}
		w.Orch(w.Hosts[0], slices.Concat([]string{"run", playbook}, ports, params)...)
		for _, h := range w.Hosts {
			w.Eventually(runtime+": the readings of three Telegrafs, as seen on "+h.Name,
				func() bool { return collected(fmt.Sprintf("http://%s:9086", h.Addr)) == 3 })
			w.Eventually(runtime+": the dashboard on "+h.Name, func() bool {
				a, err := e2e.Impatient.Get(fmt.Sprintf("http://%s:9088/", h.Addr))
				if err != nil {
					return false
				}
				defer a.Body.Close()
				_, err = io.Copy(io.Discard, a.Body)
				return err == nil && a.StatusCode == http.StatusOK
			})
		}
		findings, _ := w.Command(w.Hosts[0], "doctor").CombinedOutput() // other stacks may have problems
		require.NotContains(w, string(findings), "is deleted with each task")
		w.Remove("tick")
		w.Eventually("the stack is gone",
			func() bool { return !strings.Contains(w.Orch(w.Hosts[0], "stack", "ls"), "tick") })
		w.Orch(w.Hosts[0], "volume", "rm", "tick/influx-data", "-y") // the next runtime would wait for this data
	}
	w.Orch(w.Hosts[0], "volume", "rm", "tick/dashboards", "-y")
}

// collected returns how many Telegrafs have readings in InfluxDB, by their host names: those of a container, or of a
// process's host.
func collected(influx string) (n int) {
	q := url.Values{"db": {"telegraf"}, "q": {`SHOW TAG VALUES FROM "cpu" WITH KEY = "host"`}}
	a, err := e2e.Impatient.Get(influx + "/query?" + q.Encode())
	if err != nil {
		return 0
	}
	defer a.Body.Close()
	var answer struct {
		Results []struct {
			Series []struct{ Values [][]string }
		}
	}
	if json.NewDecoder(a.Body).Decode(&answer) != nil {
		return 0
	}
	for _, r := range answer.Results {
		for _, s := range r.Series {
			n += len(s.Values)
		}
	}
	return n
}
