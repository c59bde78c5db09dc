package confine_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"google.golang.org/protobuf/reflect/protoreflect"

	"orch/engine/api"
)

// fields classifies every field of the specification. A field is harmless if no value of it lets a stack reach a host,
// another stack or an outside address. Otherwise Reaches has to examine it, with a case in TestReaches, or the comment
// says what else does. Fields named origin are harmless.
var fields = map[protoreflect.Name]struct{ examined, elsewhere, harmless string }{
	"StackSpec": {
		examined: "services networks volumes secrets configs",
		// access.MayChange, the webhooks' loop when it connects, and CheckLimits.
		elsewhere: "name notify ttl",
		harmless:  "on_failure max_parallel labels cluster",
	},
	"NotifySpec": {elsewhere: "name", harmless: "job on format template"}, // it names a secret or a job of the stack
	"ServiceSpec": {
		examined:  "task ports depends_on labels routes alerts aliases network_names",
		elsewhere: "mode replicas autoscale job update rollback", // CheckLimits; strategies' probes when they connect
		harmless: "name placement restart reschedule_after at_most_one folder_copies compose_project serve_unready " +
			"fixed_drain refresh discards_image_volumes",
	},
	"RefreshPolicy": {harmless: "hours min_age"}, // a refresh stays within the grants of the stack's last release
	"AutoscaleSpec": {
		elsewhere: "max policy params_json", // CheckLimits; the probes of policies when they connect
		harmless:  "min down_after sleep_after warm_up ignore",
	},
	"AlertSpec": {examined: "check", elsewhere: "when", harmless: "name after every"}, // its probes, when they connect
	"Probe": {
		examined: "url",
		harmless: "type status query db below above command timeout window least stable margins",
	},
	"RouteSpec": {
		examined: "forward_auth",
		// CheckLimits and the owners of host names; access.MayPropose; they name secrets of the stack.
		elsewhere: "host redirect_from share_with take_over certificate key auth client_ca last_good_pair",
		harmless: "path strip_path port tls plain hsts headers request_headers allow max_body timeout digests " +
			"access_log compress sticky error_pages task_tls cors rate_limit prefix assets had_no_tls",
	},
	"CertificatePair": {elsewhere: "certificate certificate_digest key key_digest"}, // every draft sets it anew
	"ForwardAuth":     {examined: "service url", harmless: "port path copy_headers timeout"},
	"Compression":     {harmless: "encodings types min_size"},
	"Sticky":          {harmless: "cookie max_age same_site"},
	"TaskTls":         {elsewhere: "ca", harmless: "server_name insecure"}, // it names a secret of the stack
	"Cors":            {harmless: "origins methods headers expose credentials max_age"},
	"RateLimit":       {harmless: "requests per burst"},
	"TaskSpec": {
		examined: "runtime env networks mounts secrets configs cap_add devices gpus privileged sysctls ulimits " +
			"security_opt log host_ports sidecars pid ipc dns image pull build",
		// CheckLimits; the state only accepts images that the stack has a row for; the grant for Docker's network.
		elsewhere: "resources images docker_aliases",
		// Users and groups only matter for what is mounted. extra_hosts only names addresses that the task can connect
		// to anyway.
		harmless: "entrypoint command user workdir hostname health liveness roles stop_signal stop_grace drain init " +
			"cap_drop shm_size read_only tty generation extra_hosts group_add dns_search stdin keep_image_volumes",
	},
	// Builds and the sources of secrets run on the operator's own machine.
	"BuildSpec": {harmless: "context dockerfile target args secrets platforms image command within " +
		"contexts ssh cache_from cache_to"},
	"BuildSecret":   {harmless: "id env file"},
	"SecretSource":  {harmless: "env file command encrypted"},
	"EncryptedFile": {harmless: "path digest key"}, // each stack has its own key
	"PlatformImage": {elsewhere: "id", harmless: "platform"},
	"Sidecar":       {examined: "task", harmless: "name start restart"},
	"HostPort":      {examined: "port protocol", harmless: "target host_ip"},
	"PortSpec": {
		examined: "publish protocol mode host_ip",
		harmless: "target proxy_protocol name keep_client_address hides_client_address role",
	},
	"Mount": {
		examined: "type source read_only create",
		harmless: "target size shared mode unpinned alias from_image flags uid gid files",
	},
	"FileRef": {
		examined: "name",
		harmless: "path mode digest value_only on_change default_mode writable folder is_link is_folder " +
			"content private",
	},
	// A health check only connects to its task, and follows no redirect.
	"Role": {harmless: "name check single"},
	"HealthCheck": {
		harmless: "type http_path port http_status command interval timeout retries start_period start_interval " +
			"http_headers http_statuses",
	},
	"Resources":  {elsewhere: "memory_limit", harmless: "cpus_milli memory cpus_limit_milli pids"},
	"Placement":  {harmless: "constraints spread max_per_node near"},
	"Dependency": {examined: "service", harmless: "condition timeout role"},
	"RolloutPolicy": {
		elsewhere: "strategy params_json",
		harmless: "parallelism delay order monitor max_failure_ratio on_failure before after min_available max_surge " +
			"deadline supersede snapshot overlap_if_unwritten fixed_parallelism overlap_if_serving",
	},
	"RestartPolicy": {harmless: "condition delay max_delay max_attempts window"},
	"JobPolicy": {
		elsewhere: "completions parallelism",
		harmless: "schedule retries timeout on_demand time_zone concurrency starting_deadline skips_rollbacks " +
			"follows_rollbacks stops_on_update",
	},
	"LogPolicy": {examined: "driver options"},
	"NetworkSpec": {
		examined:  "name subnet external labels",
		elsewhere: "compose_name", // mayFindNetwork in engine/clusterapi
		harmless:  "encrypted internal shared",
	},
	"VolumeSpec": {
		examined: "name driver options external formerly",
		harmless: "on_remove shared owner unpinned backup copies renamed_from files replica file_versions " +
			"delivers_edits history no_backup",
	},
	// Each volume has its own repository, and the commands run in the stack's own tasks.
	"BackupSpec": {
		harmless: "target every keep consistency dump restore before after service max_pause timeout verify " +
			"verify_every automatic",
	},
	// It names a volume of its own stack, and its commands run in that stack's tasks.
	"HistorySpec": {harmless: "of spans replay"},
	"BackupKeep":  {harmless: "hourly daily weekly monthly yearly"},
	"SecretSpec":  {examined: "name external own", harmless: "generate digest source fixed fixed_advice"},
	"ConfigSpec":  {examined: "content external", harmless: "name digest private"},
}

func TestEveryFieldIsClassified(t *testing.T) {
	seen := map[protoreflect.Name]bool{}
	var walk func(protoreflect.MessageDescriptor)
	walk = func(m protoreflect.MessageDescriptor) {
		if seen[m.Name()] || m.ParentFile().Package() == "google.protobuf" {
			return
		}
		seen[m.Name()] = true
		class := fields[m.Name()]
		var has []string
		for i := range m.Fields().Len() {
			f := m.Fields().Get(i)
			if f.Name() != "origin" {
				has = append(has, string(f.Name()))
			}
			if f.IsMap() {
				f = f.MapValue()
			}
			if f.Message() != nil {
				walk(f.Message())
			}
		}
		listed := slices.Concat(
			strings.Fields(class.examined), strings.Fields(class.elsewhere), strings.Fields(class.harmless))
		assert.ElementsMatch(t, has, listed,
			"decide for each field of %s whether an operator who is limited to stacks may set it", m.Name())
	}
	walk((&api.StackSpec{}).ProtoReflect().Descriptor())
	assert.Len(t, fields, len(seen), "a classified message is no longer part of the specification")
}
