package readme

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"

	"orch/cmd/e2e"
)

// sights has every command of the tables that TestReadme runs, in the README's order.
var sights = map[string]e2e.Sight{
	"orch new hello.star":  {Shows: "`orch run hello.star` deploys it"},
	"orch run web.star":    {Shows: `Converged after(?s:.*)Running until Ctrl-C`, Follows: true},
	"orch deploy web.star": {Shows: `Converged after`},
	"orch ps":              {Shows: `shop/web.3#\d+ +running +yes`},
	"orch plan web.star --set image=nginx:1.31":   {Shows: `task.command changes`, Code: 3},
	"orch deploy web.star --set image=nginx:1.31": {Shows: `Converged after`},
	"orch logs -f shop":                           {Shows: `shop/web.1#\d+ +\| serving nginx:1.31`, Follows: true},
	"orch service scale shop/web=5":               {Shows: `web: running 5/5`},
	"orch rollback shop":                          {Shows: `which repeats release`},
	"orch down":                                   {Shows: `The cluster on this machine is stopped`},

	"orch deploy web.star --keep":         {Shows: `release \d+ is unchanged`, First: "orch run -d web.star --yes"},
	"orch service restart shop/web":       {Shows: `Converged after`},
	"orch ps -o wide --all":               {Shows: `RUNTIME ID\n(?s:.*)shop/web.1#\d+ +stopped`},
	"orch doctor":                         {Shows: `Nothing is wrong with 1 engine`},
	"orch audit":                          {Shows: `stack shop: run \(release 1\)`},
	"orch events -f":                      {Shows: `task.running +shop/web`, Follows: true},
	"orch explain shop/web":               {Shows: `shop/web is running`},
	"orch logs shop --grep serving":       {Shows: `shop/web.1#\d+ \| serving`},
	"orch logs shop --level error":        {},
	"orch stats shop":                     {Shows: `shop/web.1#\d+ +`},
	"orch stack playbook shop":            {Shows: `A web server with its database`},
	"orch ui":                             {Shows: `The web UI is at http://127.0.0.1:\d+/login`, Follows: true},
	"orch top":                            {Shows: `NODE +CPU %(?s:.*)TASK(?s:.*)shop/web.1#`},
	"orch top shop --sort memory":         {Shows: `SERVICE(?s:.*)shop/web`},
	"orch rollout ls":                     {Shows: `shop/web +.*succeeded`},
	"orch exec shop/web":                  {Shows: `in shop/web.\d#\d+ on node`},
	"orch exec shop/db.1 df -h":           {Shows: `Filesystem`},
	"orch cp shop/db.1:/var/lib/db/log .": {Shows: `/var/lib/db/log: no such file`, Code: 1},
	"orch cp site/. shop/web.2:/srv/www":  {Shows: `site/.: no such file`, Code: 1},
	"orch port-forward shop/web 8080:80":  {Shows: `Forwarding .* to port 80 of shop/web`, Follows: true},
	"orch job ls":                         {Shows: `shop/backup +0 3 \* \* \* UTC`},
	"orch job history shop/backup":        {Shows: `RUN +OUTCOME`},
	"orch job run shop/backup":            {Shows: `backed up`},
	"orch stack stop shop":                {Shows: "`orch stack start shop`"},
	"orch stack start shop":               {Shows: `running`},
	"orch stack rm shop":                  {Shows: `Stack shop is removed`},
	"orch volume ls":                      {Shows: `shop/data`},
	"orch volume rm shop/data":            {Shows: `confirm with --yes`, Code: 2}, // on a terminal it asks

	"orch doc":                {Shows: `service`},
	"orch doc service":        {Shows: `depends_on`},
	"orch doc --html public/": {Shows: `public/index.html`},
	"orch params web.star":    {Shows: `image +.*nginx:1.30.*the web server's image`},
	"orch fmt web.star":       {},
	"orch lint web.star":      {},
	"orch test":               {Shows: `2 passed`},
	"orch eval web.star":      {Shows: `"name": "web"`},
	"orch repl web.star":      {},

	"orch eval web.star --explain web.replicas": {Shows: `set at web.star:\d+`},

	"orch plan web.star --set image=shop:2": {Shows: `Replace web.2 and web.3`, Code: 3, First: "orch run -d web.star"},
	"orch plan web.star --out shop.plan": {
		Shows: `task.command changes`, Code: 3, First: "orch run web.star --set image=shop:2"},
	"orch deploy --plan shop.plan":  {Shows: `Converged after`},
	"orch rollout watch shop/web":   {Shows: `succeeded`},
	"orch rollout inspect shop/web": {Shows: `replace web.1,(?s:.*)replace web.2 web.3`},
	`orch rollout promote \| pause \| resume \| abort \| retry shop/web`: {
		Shows: `doesn.t wait for "promote"`, Code: 1},
	"orch rollout promote shop/web --full": {Shows: `succeeded`, Code: 1},
	"orch rollback shop --now": {
		Shows: `which repeats release`, First: "orch run -y web.star --set image=shop:3"},

	"orch stack releases shop":       {Shows: `succeeded`},
	"orch stack rollback shop [N]":   {Shows: `which repeats release`},
	"orch service rollback shop/web": {Shows: `Converged after`},
	"orch doc rollout":               {Shows: `monitor`},
	"orch doc r":                     {Shows: `r.replace`},
	"orch doc probe":                 {Shows: `probe.metric`},

	"orch service update shop/web --env-add LEVEL=debug": {Shows: `Converged after`},

	"orch secret create api-token token.txt":                {Shows: `Secret api-token is created`},
	"orch secret ls":                                        {Shows: `db-password +shop +\w+ +\w+ +shop/db`},
	"orch secret rotate api-token --from new.txt --dry-run": {Shows: `No service uses secret api-token`},
	"orch secret rotate api-token --from new.txt":           {Shows: `Secret api-token has its new value`},
	"orch secret rotate shop/db-password":                   {Shows: `Secret shop/db-password has its new value`},
}

// simulated simulates the releases of the README's playbooks: `orch test` runs it.
const simulated = `
def test_web(t):
    t.eq(t.simulate("web.star").outcome("web"), "succeeded")

def test_careful(t):
    s = t.simulate("careful.star")
    t.eq(s.outcome("web"), "succeeded")
    t.contains([op.text for op in s.ops("web")], "wait_signal promote")
`

// backup is a job for the README's playbook.
const backup = `jobs = [job("backup", command = ["sh", "-c", "echo backed up"], schedule = "0 3 * * *")], `

// TestReadme runs the commands of the README's tour in its order, on plain processes.
func TestReadme(t *testing.T) {
	r := &reader{Local: e2e.NewLocal(t), Manual: e2e.OpenManual(t), dir: t.TempDir()}
	r.mistake()
	r.waits()
	r.write("web.star", r.standIn(
		`health.tcp(5432)`, `health.cmd(["true"])`, `stack("shop", `, `stack("shop", `+backup))
	r.write("careful.star", r.Block(t, "def careful")+"\nstack(\"shop\", services = [web], jobs = [migrate])\n")
	r.write("readme_test.star", simulated)
	r.write("token.txt", "one")
	r.write("new.txt", "two")
	r.Walk(t, sights, r.types, "## A playbook", "# Operations", "# Playbooks", "# Releases and rollouts", "# Secrets")
}

// reader runs what the README shows.
type reader struct {
	*e2e.Local
	e2e.Manual
	dir string
}

// standIn returns the README's playbook for processes: they sleep instead of running images, and rollouts don't monitor
// for long. It replaces the pairs, too.
func (r *reader) standIn(pairs ...string) string {
	r.Helper()
	text := r.Block(r.T, `stack("shop"`)
	for i := 0; i < len(pairs); i += 2 {
		text = r.replace(text, regexp.QuoteMeta(pairs[i]), strings.ReplaceAll(pairs[i+1], "$", "$$"))
	}
	text = r.replace(text, `image = (.*),\n`, `command = ["sh", "-c", "echo serving $$0; exec sleep 987601", $1],`+"\n")
	text = r.replace(text, `(mounts = .*)\n`, `$1 update = rollout(monitor = "0s"),`+"\n")
	// Without root, a process has its volumes and secrets only where these variables say.
	text = r.replace(text, `env = \{`, `env = {"FILES": "$$ORCH_MOUNT_DATA $$ORCH_SECRET_DB_PASSWORD", `)
	text = r.replace(text, ` +ports = .*\n`, "") // processes of one host would share port 80
	return r.replace(text, `health.http\(.*\)`, `health.cmd(["true"]), update = rollout(monitor = "100ms")`)
}

func (r *reader) replace(text, old, new string) string {
	r.Helper()
	re := regexp.MustCompile(old)
	if !re.MatchString(text) {
		r.Fatalf("the README's playbook has no %s:\n%s", old, text)
	}
	return re.ReplaceAllString(text, new)
}

func (r *reader) write(name, text string) {
	r.Helper()
	if err := os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600); err != nil {
		r.Fatal(err)
	}
}

// printed collects the output of a command.
type printed struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (o *printed) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.Write(p)
}

func (o *printed) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.String()
}

// starts runs a command line. end sends Ctrl-C, if asked to, and returns the exit code.
func (r *reader) starts(line string) (out *printed, end func(interrupt bool) int) {
	r.Helper()
	out = &printed{}
	cmd := r.Command(strings.Fields(strings.TrimPrefix(line, "orch "))...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = r.dir, out, out
	if err := cmd.Start(); err != nil {
		r.Fatal(err)
	}
	r.Cleanup(func() { _ = cmd.Process.Kill() }) // if the test fails before it ends
	return out, func(interrupt bool) int {
		if interrupt {
			_ = cmd.Process.Signal(syscall.SIGINT) // it may have ended
		}
		_ = cmd.Wait() // the exit code is returned
		return cmd.ProcessState.ExitCode()
	}
}

// types runs a command of the README and compares its output with what a reader expects.
func (r *reader) types(line string, want e2e.Sight) {
	r.Helper()
	shows := regexp.MustCompile(want.Shows)
	typed := strings.Replace(line, " 8080:", " 0:", 1) // any free port, as something else may have 8080
	out, end := r.starts(e2e.Optional.ReplaceAllString(typed, ""))
	if want.Follows {
		r.Eventually("`"+line+"` shows "+want.Shows, func() bool { return shows.MatchString(out.String()) })
	}
	code := end(want.Follows)
	if code != want.Code || !shows.MatchString(out.String()) {
		r.Errorf("`%s` ends with code %d, want %d, and has to show %s:\n%s", line, code, want.Code, want.Shows, out)
	}
}

// mistake makes the README's mistake and compares the error.
func (r *reader) mistake() {
	r.write("web.star", r.replace(r.Block(r.T, `stack("shop"`), "replicas = 3", "replica = 3"))
	message := r.Block(r.T, "did you mean")
	r.types("orch run web.star", e2e.Sight{Shows: regexp.QuoteMeta(strings.TrimSpace(message)), Code: 2})
}

// waits compares the README's `orch ps` with that of a database that doesn't answer yet.
func (r *reader) waits() {
	r.write("web.star", r.standIn("5432", "1")) // where nothing listens
	header, want := rows(r.Block(r.T, "$ orch ps\n"))
	_, end := r.starts("orch run web.star")
	defer end(true)
	r.Eventually("`orch ps` is as in the README", func() bool {
		now, _ := r.Command("ps").Output() // it may not be there yet
		columns, got := rows(string(now))
		for task, row := range want {
			if got[task] != row {
				return false
			}
		}
		return columns == header
	})
}

// rows returns the columns of `orch ps`, and the cells of each task that don't depend on the host and the time.
func rows(table string) (header string, tasks map[string]string) {
	tasks = map[string]string{}
	_, table, _ = strings.Cut("\n"+table, "\nTASK ")
	first, rest, _ := strings.Cut(table, "\n")
	first = "TASK " + first
	why := strings.Index(first, "WHY")
	for line := range strings.Lines(rest) {
		if words := strings.Fields(line); len(words) > 3 && why > 0 && len(line) > why {
			tasks[words[0]] = strings.Join(append(words[:3:3], strings.TrimSpace(line[why:])), " ")
		}
	}
	return strings.Join(strings.Fields(first), " "), tasks
}
