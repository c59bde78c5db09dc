package together

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
)

// step is a kind of line. In its pattern, {a|b} stands for one of the choices, and a word in capitals for a name.
type step struct {
	method  string // of the API; empty: it is not a command
	weight  int
	pattern string
}

// usual is the weight from which a step is in all cases.
const usual = 30

var deployment = step{"Apply", 60, "deploy PLAYBOOK"}

const problemNames = "{release_failed STACK|service_unready SERVICE|node_down NODE|backup_unhealthy VOLUME}"

const pastTimes = "{1s|20s|20s|1m|3m|20m|8h}"

var steps = []step{
	{"", 30, "wait {1s|10s|2m|30m|30m|7h|25h|50h|240h}"},
	{"", 8, "no-leader {3s|3s|2h|72h}"},
	{"", 6, "request SERVICE"},
	{"", 3, "load"},
	{"", 16, "{down|down|up|up|reboot} NODE"},
	{"", 6, "{wipe|fill|stop-docker} NODE"},
	{"", 6, "{slow-docker|slow-checks|hanging-disk} SERVICE"},
	{"", 2, "target {fails|stalls|works}"},
	{"", 2, "checkup"},
	{"", 2, "regret STACK"},

	deployment,
	{"SetStack", 30, "orch stack {stop|stop|stop|start|start|start|rm} STACK"},
	{"RollbackStack", 12, "orch stack rollback STACK {|||1|2} {||--now|--data}"},
	{"RollbackService", 4, "orch service rollback SERVICE"},
	{"ScaleService", 6, "orch service scale SERVICE{=0|=1|=1|=2| --auto}"},
	{"UpdateService", 6, "orch service update SERVICE " +
		"{--image app:3|--image app:bad|--image 127.0.0.1:5000/app:1|--publish-add 8001:80|--reserve-memory 2Gi}"},
	{"RefreshStack", 2, "orch stack refresh STACK"},
	{"RestartService", 3, "orch service restart SERVICE"},
	{"RemoveService", 3, "orch service rm SERVICE {|--force}"},
	{"SignalRollout", 10, "orch rollout {promote|abort|pause|resume|retry} ROLLOUT"},
	{"RunJob", 3, "orch job run STACK/{report|migrate} --detach"},
	{"CancelJob", 2, "orch job cancel STACK/{report|migrate}"},
	{"OpenTunnel", 3, "exec SERVICE"},
	{"OpenTunnel", 5, "console SERVICE"},

	{"MoveVolume", 8, "orch volume move VOLUME {|NODE|NODE --force} --detach"},
	{"CancelVolumeOperation", 3, "orch volume move VOLUME --cancel"},
	{"ImportVolume", 4, "import VOLUME"},
	{"RestoreVolume", 8, "orch volume {restore|recover|restore --as VOLUME} VOLUME --detach"},
	{"RestoreVolume", 4, "orch volume {restore STACK|restore STACK|recover --from NODE} --detach"},
	{"RestoreVolume", 4, "orch volume restore STACK --at " + pastTimes + " --detach"},
	{"RenameVolume", 4, "orch volume rename STACK/{data|data|store|store-1} {data|store|store-1} {|--replace}"},
	{"RemoveVolume", 3, "orch volume rm VOLUME"},
	{"UndeleteVolume", 4, "orch volume undelete {COPY|COPY|STACK}"},
	{"PurgeVolume", 2, "orch volume purge COPY"},
	{"AdoptVolume", 2, "orch volume adopt COPY"},
	{"AbandonVolume", 2, "orch volume abandon {COPY|COPY|COPY --force|--replicas --node NODE}"},
	{"RunBackup", 5, "orch backup {run VOLUME|run STACK|verify VOLUME} --detach"},
	{"CancelBackup", 2, "orch backup cancel VOLUME"},
	{"DeleteBackups", 1, "orch backup rm VOLUME --all"},
	{"DeleteBackupTarget", 1, "orch backup target rm off"},

	{"UpdateNode", 18, "orch node {drain|drain --wait|drain --volumes|drain --stop|pause|activate|activate} NODE"},
	{"UpdateNode", 3, "orch node label NODE {disk=ssd|disk-}"},
	{"DeleteNode", 4, "orch node rm NODE {|--force|--force --abandon-volumes}"},
	{"Rebalance", 2, "orch rebalance"},

	{"PutSecret", 2, "orch secret create key - --replace"},
	{"PutSecret", 8, "orch secret create {STACK|STACK|team-app|team-pr}/key - {|--replace}"},
	{"RemoveSecret", 4, "orch secret rm {key|STACK/password|STACK/key|STACK/key --force}"},
	{"RotateSecret", 4, "orch secret rotate {key --from -|STACK/key --from -|STACK/password}"},
	{"StartSecretRotation", 2, "rotate-everywhere key"},
	{"SetMaintenance", 2, "orch route maintenance {on|on|off} {www|STACK}.test"},
	{"SetRouteSettings", 1, "orch route settings --http-port {80|8001}"},
	{"CommitImage", 1, "push STACK"},
	{"PruneImages", 1, "orch image prune --recent --old-releases"},
	{"PutRegistryLogin", 1, "orch registry login registry.test --username ann --password-stdin"},
	{"DeleteRegistryLogin", 1, "orch registry logout registry.test"},
	{"PutWebhook", 1, "orch webhook add chat https://chat.test/"},
	{"TestWebhook", 1, "orch webhook test chat"},
	{"RemoveWebhook", 1, "orch webhook rm chat"},
	{"AcknowledgeProblem", 4, "orch problem acknowledge " + problemNames + " --reason known {|--for 1h}"},
	{"WithdrawAcknowledgement", 1, "orch problem withdraw " + problemNames},
	{"SetTagChecks", 1, "orch image checks {1h|off}"},
	{"SetLogArchive", 1, "orch cluster log-archive --size 1Gi"},

	{"ChangeAllowance", 6, "orch operator {allow|allow|disallow} team " +
		"{" + bindGrant + "|" + secretGrant + "|" + registryGrant + "}"},
	{"ChangeAllowance", 2, "orch operator limit team " +
		"{--memory 8Gi|--memory 0|--stacks 1|--ttl 48h|--hosts team-*.test}"},
	{"DeleteOperator", 1, "orch operator rm team"},
	{"AddOperator", 2, "add-team"},
	{"PutCiRule", 1, "orch cluster trust add github --name ci --repository-id 1 --ref refs/heads/main --role view"},
	{"DeleteCiRule", 1, "orch cluster trust rm ci"},
	{"CreateToken", 1, "orch cluster token worker"},
	{"Autolock", 1, "orch cluster autolock {on|off}"},
}

// historySteps are added to the cases about histories. A replay needs a database with backups and a history, and often
// a lost node, which would rarely meet by chance.
var historySteps = []step{
	{"", 30, "wait {10s|2m|2m|30m}"},
	{"", 30, "{down|up|up} NODE"},
	{"", 30, "lose STACK/{data|data|data|log|uploads}"},
	{"", 15, "regret STACK"},
	{"RestoreVolume", 40, "orch volume restore STACK --at " + pastTimes + " --detach"},
	{"RestoreVolume", 20, "orch volume {restore STACK|restore VOLUME|recover --from NODE} --detach"},
	{"UndeleteVolume", 25, "orch volume undelete STACK"},
	{"MoveVolume", 20, "orch volume move VOLUME NODE --detach"},
}

// exempt has the methods with an audit entry that no step calls, and why.
var exempt = map[string]string{
	"Backup":          "it only reads",
	"GetRecoveryKey":  "it only reads",
	"UnlockKey":       "it only reads",
	"PutBackupTarget": "it runs restic; each case starts with a target",
	"Admit":           "simulated nodes have no keys; the event `up` adds a node",
	"Join":            "simulated nodes have no keys; the event `up` adds a node",
	"Leave":           "simulated nodes have no keys; DeleteNode proposes the same command",
	"RotateCA":        "it waits for nodes to renew their certificates, and simulated nodes have none",
	"RetryRoute":      "it only changes a certificate, which needs a CA",
	"RenewRoute":      "it only changes a certificate, which needs a CA",
	"SetLogin":        "it needs an identity provider",
	"Login":           "it needs an identity provider, and results in an operator as AddOperator does",
	"CreateLoginLink": "it stores nothing but its audit entry",
}

var stacks = []string{"shop", "team-app", "team-pr"}

// features has a pattern for each feature of testdata/app.star.
var features = []string{
	"{volume=store|volume=store renamed|volume=store-N renamed||||||}",
	"{db|db|db|}", "{sleeps|}", "{db-sleeps|}", "{backup|backup|daily|}",
	"{canary|||}", "{migrate|||}", "{snapshot|||}",
	"{report|||}", "{upgrade|||}", "{pauses|||||}", "{large|||}", "{ssd|||||}", "{bind||||}", "{key||}",
	"{registry|||||||}", "{port=8001||}", "{host=www||}", "{take-over=STACK|||||||||}", "{--force|||||||}",
	"{near|||||}", "{global|||||}", "{needs-shop|||||}", "{--no-start|||||||||||}",
	"{uploads||}", "{copies=one|copies=one|copies=per_node|}", "{shared|shared canary|}", "{per-slot-uploads|||||}",
	"{members|||||}", "{key-in-env|}", "{history|}",
}

// drawer draws the lines of one case, mostly about what the cluster has.
type drawer struct {
	*rand.Rand
	c     *cluster
	steps []step              // each as often as its weight
	drawn map[string][]string // for each stack, its choice of each feature
	fixed string              // the features that all playbooks have
}

// newDrawer returns a drawer that leaves out many kinds of steps, so that the others meet more often. See Groce et al.,
// "Swarm Testing" (ISSTA 2012).
func newDrawer(r *rand.Rand, c *cluster) *drawer {
	d := &drawer{Rand: r, c: c, drawn: map[string][]string{}}
	for _, f := range features {
		choice := d.fill(f)
		for _, stack := range stacks {
			d.drawn[stack] = append(d.drawn[stack], choice)
		}
	}
	share := pick(d, 0.2, 0.5, 1)
	for _, s := range steps {
		if s.weight >= usual || r.Float64() < share {
			d.steps = append(d.steps, slices.Repeat([]step{s}, s.weight)...)
		}
	}
	return d
}

// favorHistories gives all stacks a history, and draws more of the steps that use one.
func (d *drawer) favorHistories() {
	d.fixed = "db backup history"
	for _, s := range historySteps {
		d.steps = append(d.steps, slices.Repeat([]step{s}, s.weight)...)
	}
}

func pick[T any](d *drawer, of ...T) T { return of[d.IntN(len(of))] }

// line draws a line of a kind. The team runs half of the commands for its stacks, and tries some others.
func (d *drawer) line(s step) string {
	line := d.fill(s.pattern)
	if s.method == "" {
		return line
	}
	isForAdmins := api.PolicyOf("/"+apiconnect.ClusterServiceName+"/"+s.method).GetCaller() == api.MethodPolicy_ADMIN
	if !isForAdmins && strings.Contains(line, " "+teamPrefix) && d.IntN(2) == 0 || d.IntN(16) == 0 {
		line = team + ": " + line
	}
	return line + pick(d, "", "", " &")
}

var choices, placeholder = regexp.MustCompile(`\{.*?\}`), regexp.MustCompile(`\b[A-Z]{4,}\b`)

func (d *drawer) fill(pattern string) string {
	pattern = choices.ReplaceAllStringFunc(pattern, func(s string) string {
		return pick(d, strings.Split(s[1:len(s)-1], "|")...)
	})
	return strings.Join(strings.Fields(placeholder.ReplaceAllStringFunc(pattern, d.name)), " ")
}

func (d *drawer) name(kind string) string {
	v, all := d.c.State.View(), map[string][]string{"NODE": hosts}
	for _, svc := range v.Services() {
		all["STACK"], all["SERVICE"] = append(all["STACK"], svc.Stack), append(all["SERVICE"], svc.Id)
		if r := v.Rollout(svc.RolloutId); r != nil && r.Outcome != api.OutcomeSucceeded {
			all["ROLLOUT"] = append(all["ROLLOUT"], svc.Id)
		}
	}
	for _, row := range v.Volumes() {
		all["VOLUME"], all["COPY"] = append(all["VOLUME"], row.Id), append(all["COPY"], copyOf(row))
	}
	switch stack := pick(d, stacks...); {
	case kind == "PLAYBOOK":
		return d.playbook(stack)
	case len(all[kind]) > 0:
		return pick(d, all[kind]...)
	case kind == "STACK":
		return stack
	default:
		return stack + pick(d, "/web", "/data")
	}
}

// playbook draws the features of a stack. Most stay as they were, and all stacks start from the same ones, so that they
// often want the same port or hostname.
func (d *drawer) playbook(stack string) string {
	for i, f := range features {
		if d.IntN(5) == 0 {
			d.drawn[stack][i] = d.fill(f)
		}
	}
	line := stack + " " + strings.Join(d.drawn[stack], " ") + " " + d.fill(d.fixed+" {||tag=2|tag=slow|tag=bad}")
	if strings.HasSuffix(stack, "-pr") && d.IntN(10) > 0 {
		line += " ttl"
	}
	return line
}
