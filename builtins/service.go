package builtins

import (
	"go.starlark.net/starlark"

	"orch/engine/api"
)

// taskParams are the parameters that services and jobs share.
var taskParams = []Param{
	{Name: "runtime", Kind: choice("docker", "process"), Default: "None",
		Doc: "docker: run a container. process: run a program directly on the host, where it must be installed. None " +
			"means docker if an image is given, and otherwise process."},
	{Name: "entrypoint", Kind: commandKind, Default: "None", PerTask: true, Secrets: true,
		Doc: "Overrides the image's entrypoint." + secretWords},
	{Name: "env", Kind: envKind, Default: "{}", PerTask: true, Secrets: true,
		Doc: "Environment variables. Values may contain url()s, the attributes of task and a secret's .value; a " +
			"secret on its own is short for its value. A variable whose value is None is omitted."},
	{Name: "networks", Kind: list(kindOf("network")), Default: "[]",
		Doc: `Networks to join. The default is the stack's network "default". Processes use their host's network.`},
	{Name: "compose_project", Kind: textKind, Default: "None",
		Doc: "Have and resolve the names that Docker Compose gives in a project of this name: PROJECT-SERVICE-1, " +
			"SERVICE.NETWORK, the services of other projects on a common network, and the containers on an external " +
			"one. An external network may then also be the one that another project creates."},
	{Name: "mounts", Kind: list(kindOf("mount")), Default: "[]",
		Doc: "Volumes, host paths and memory to mount: mount(), bind() and tmpfs()."},
	{Name: "keep_image_volumes", Kind: boolKind, Default: "None",
		Doc: "Give each replica a volume for every VOLUME of its images at which nothing is mounted, except for " +
			"scratch paths such as /tmp. Tasks that get one stay on their nodes, and are updated stop-first. With " +
			"False, that data is deleted with each task. None keeps it for a service, but not for a job."},
	{Name: "secrets", Kind: list(kindOf("secret")), Default: "[]", Doc: "Secrets to provide to tasks as files."},
	{Name: "configs", Kind: list(kindOf("config")), Default: "[]", Doc: "Configs to provide to tasks as files."},
	{Name: "resources", Kind: kindOf("resources"), Default: "None",
		Doc: "CPU and memory reservations and limits: resources()."},
	{Name: "constraints", Kind: list(constraintKind), Default: "[]",
		Doc: `Conditions that a node must all meet, such as "node.labels.disk == ssd". Other operators: !=, >=, in ` +
			"(a, b), or. Keys: node.id, node.name (or node.hostname), node.role, node.os, node.arch, " +
			"node.labels.NAME."},
	{Name: "sidecars", Kind: list(kindOf("sidecar")), Default: "[]",
		Doc: "Helper programs that run in each task: sidecar()."},
	{Name: "near", Kind: nearKind, Default: "None",
		Doc: "Run tasks on the same nodes as this other service in the stack. Each task runs next to the task with " +
			"the same number, and follows it when it moves. A global service gets one task on each node that runs " +
			"the other service."},
	{Name: "depends_on", Kind: list(dependencyKind), Default: "[]",
		Doc: "Conditions to wait for before starting tasks: started(x), ready(x), done(job)."},
	{Name: "user", Kind: userKind, Default: "None", Doc: "User, or user:group, by name or number."},
	{Name: "group_add", Kind: list(scalarKind), Default: "[]",
		Doc: "Additional groups for the user, by name or number."},
	{Name: "workdir", Kind: workdirKind, Default: "None", Doc: "Working directory."},
	{Name: "hostname", Kind: hostnameKind, Default: "None", PerTask: true,
		Doc: `Hostname inside the container, such as "kafka-" + task.slot.`},
	{Name: "extra_hosts", Kind: extraHostsKind, Default: "{}",
		Doc: `Additional entries for /etc/hosts, such as {"old-db": "10.1.2.3"}; "host-gateway" is the node's ` +
			"address."},
	{Name: "dns", Kind: list(checked(textKind, checkResolver)), Default: "[]",
		Doc: "IP addresses of the DNS servers for names outside the cluster. The default is the node's servers."},
	{Name: "dns_search", Kind: list(checked(textKind, checkDomain)), Default: "[]",
		Doc: `Search domains for short names. The default is the node's search domains; ["."] means none.`},
	{Name: "labels", Kind: dict(scalarKind), Default: "{}", PerTask: true,
		Doc: "Labels of the service and its containers."},
	{Name: "stop_signal", Kind: signalKind, Default: "None",
		Doc: "Signal that asks a task to stop; None means the image's STOPSIGNAL, or else SIGTERM."},
	{Name: "reschedule_after", Kind: durationKind, Default: "None",
		Doc: "How long a task's node, or Docker on that node, may be down before the task is replaced on another " +
			"node; None means 2s. Increase it for services that are slow to move, or for hosts that reboot. If the " +
			"node is only cut off, the old task may still be running, so a job without retries is never replaced " +
			"unless this is set."},
	{Name: "at_most_one", Kind: boolKind, Default: "None",
		Doc: "Never run two tasks at once: updates are stop-first, and a task on a node that is down isn't replaced " +
			"until the node is back or has been removed. Use it for a single replica, or for a job with retries. " +
			"None means True for a single replica that writes to shared storage without shared = True."},
	{Name: "stop_grace", Kind: durationKind, Default: `"10s"`, Doc: "Time between stop_signal and SIGKILL."},
	{Name: "init", Kind: boolKind, Default: "False",
		Doc: "Run an init process as PID 1 to reap zombies. Without it, killed health check commands can leave " +
			"zombies behind if the program doesn't reap its children."},
	{Name: "cap_add", Kind: list(capabilityKind), Default: "[]", Doc: "Linux capabilities to add."},
	{Name: "cap_drop", Kind: list(capabilityKind), Default: "[]", Doc: "Linux capabilities to drop."},
	{Name: "devices", Kind: list(deviceKind), Default: "[]",
		Doc: `Host devices as "/dev/a[:/dev/b][:rwm]", or CDI devices such as "nvidia.com/gpu=all".`},
	{Name: "gpus", Kind: gpusKind, Default: "None",
		Doc: `"all": use all of the node's GPUs, shared with other tasks. A number: reserve that many GPUs on the ` +
			"node."},
	{Name: "privileged", Kind: boolKind, Default: "False",
		Doc: "Give the container all capabilities and access to all host devices."},
	{Name: "pid", Kind: choice("host"), Default: "None",
		Doc: "host: share the node's PID namespace. None: the container sees only its own processes."},
	{Name: "ipc", Kind: choice("host"), Default: "None",
		Doc: "host: share the node's IPC namespace. None: the container has its own."},
	{Name: "sysctls", Kind: sysctlsKind, Default: "{}", Doc: "Kernel parameters of the container."},
	{Name: "ulimits", Kind: ulimitsKind, Default: "{}", Doc: `Limits by name: a number or "soft:hard".`},
	{Name: "security_opt", Kind: list(textKind), Default: "[]", Doc: "Docker's security options."},
	{Name: "shm_size", Kind: sizeKind, Default: "None", Doc: "Size of /dev/shm."},
	{Name: "read_only", Kind: boolKind, Default: "False", Doc: "Make the container's root file system read-only."},
	{Name: "stdin", Kind: boolKind, Default: "False", Doc: "Keep its standard input open, for `orch attach`."},
	{Name: "tty", Kind: boolKind, Default: "False", Doc: "Allocate a terminal for the program."},
	{Name: "log", Kind: logKind, Default: "None",
		Doc: `Log driver and its options: {"driver": "json-file", "options": {"max-size": "10m"}}.`},
	{Name: "pull", Kind: choice("missing", "always", "never"), Default: `"missing"`,
		Doc: "When to pull the image. By default, a deployment runs what the tag points to, unless a service with " +
			"that tag holds data or the registry is down. always resolves the tag for each deployment and restart, " +
			"and fails without the registry. It doesn't apply to an image from build()."},
}

var serviceFunc = &Func{
	Name: "service",
	Doc: "A service: a set of identical tasks that run until the service is removed.\n" +
		"You can read its arguments as attributes, such as .env and .ports. It also has .host (its address, resolved " +
		`for the task that reads it), .url(port, scheme = "http"), and .with_(...), which returns a copy with ` +
		"different arguments.",
	Returns: "service",
	Params: append([]Param{
		{Name: "name", Kind: textKind, Position: true,
			Doc: "Name within the stack: a-z, 0-9 and -, at most 63 characters."},
		{Name: "image", Kind: imageKind, Default: "None",
			Doc: `Container image: a name or build(). Runtime "process" ignores it, so that one playbook works with ` +
				"both runtimes."},
		{Name: "mode", Kind: choice("replicated", "global"), Default: `"replicated"`,
			Doc: "replicated: `replicas` tasks on any nodes. global: one task on every node."},
		{Name: "replicas", Kind: replicasKind, Default: "1",
			Doc: "Number of tasks, or autoscale(). With near, it defaults to the other service's replica count."},
		{Name: "command", Kind: commandKind, Default: "None", PerTask: true, Secrets: true,
			Doc: "Program and arguments; no shell. In a container, the arguments to the entrypoint." + secretWords},
		{Name: "ports", Kind: portsKind, Default: "[]", Doc: "Ports that it listens on: port() or ints."},
		{Name: "aliases", Kind: list(aliasKind), Default: "[]",
			Doc: "Additional DNS names for the service on its networks. A name that several services share resolves " +
				"to all of them."},
		{Name: "routes", Kind: list(kindOf("route")), Default: "[]",
			Doc: "Hostnames to route to the service over HTTPS: route()."},
		{Name: "health", Kind: kindOf("health"), Default: "None",
			Doc: "Readiness check: only healthy tasks receive traffic, and rollouts and ready() wait for it. None " +
				"means the image's HEALTHCHECK, if it has one; health.none() disables the check."},
		{Name: "serve_unready", Kind: boolKind, Default: "False",
			Doc: "While no task is ready, let the service's name and published ports lead to the tasks that run. Use " +
				"it for peers whose health checks need each other. Routes only ever lead to ready tasks."},
		{Name: "liveness", Kind: kindOf("health"), Default: "None",
			Doc: "Liveness check: a task that fails it is replaced. Without one, a task without data is replaced " +
				"once it has failed its health check for a minute."},
		{Name: "roles", Kind: rolesKind, Default: "{}",
			Doc: "Roles that tasks may have, by name: role() or a check. ROLE.SERVICE resolves to a virtual address " +
				"of the tasks that have the role."},
		{Name: "alerts", Kind: list(kindOf("alert")), Default: "[]",
			Doc: "Conditions to monitor while the service runs: alert()."},
		{Name: "spread", Kind: list(textKind), Default: "[]",
			Doc: `Node keys to spread tasks across, such as "node.labels.zone".`},
		{Name: "max_per_node", Kind: countKind, Default: "0",
			Doc: "Maximum number of tasks on one node; 0 means no limit."},
		{Name: "update", Kind: kindOf("rollout"), Default: "None",
			Doc: "How a new version is rolled out; None means rollout()."},
		{Name: "rollback", Kind: kindOf("rollout"), Default: "None",
			Doc: "How the service is rolled back, after a failed update or by orch rollback. None means with the " +
				"order and parallelism of update, and without monitoring each batch."},
		{Name: "refresh", Kind: kindOf("refresh"), Default: "None",
			Doc: "When the cluster installs newer images of the same tag by itself: refresh(). None leaves that to " +
				"`orch stack refresh`."},
		{Name: "restart", Kind: kindOf("restart"), Default: "None",
			Doc: "Restart policy for tasks that exit; None means restart()."},
		{Name: "drain", Kind: durationKind, Default: `"10s"`,
			Doc: "How long to wait for in-flight connections and requests after a task is taken out of rotation, " +
				"before sending the stop signal. If there are none, the signal is sent immediately. Uploads, " +
				"streams and WebSockets that last longer are cut, which the event task.cut reports. Unless you " +
				"set it or scale to 0, a task without local data that is only scaled away or rebalanced gets up " +
				"to 1h, and one that stops at the end of an update gets 5m for its HTTP requests."},
	}, taskParams...),
	Elsewhere: elsewhere,
	Example: `web = service(
    "web",
    image = "nginx:1.31",
    replicas = 3,
    ports = [port(80, publish = 8080)],
    health = health.http("/", port = 80),
)`,
	build: func(c *call) (starlark.Value, error) { return c.service(), nil },
}

var jobFunc = &Func{
	Name:    "job",
	Doc:     "A job: tasks that run to completion once per version, on a schedule, or on demand.",
	Returns: "job",
	Params: append([]Param{
		{Name: "name", Kind: textKind, Position: true,
			Doc: "Name within the stack: a-z, 0-9 and -, at most 63 characters."},
		{Name: "image", Kind: imageKind, Default: "None", Doc: "Container image: a name or build()."},
		{Name: "command", Kind: commandKind, Default: "None", PerTask: true, Secrets: true,
			Doc: "Program and arguments; no shell. Required without an image." + secretWords},
		{Name: "schedule", Kind: cronKind, Default: "None",
			Doc: `When to run, as in crontab(5): five fields such as "0 3 * * mon-fri", or a nickname such as ` +
				`"@daily". None means once for each version.`},
		{Name: "time_zone", Kind: zoneKind, Default: `"UTC"`,
			Doc: "Time zone of the schedule, such as Europe/Berlin. A job at a fixed time runs once when the clocks " +
				"go back, and right after the gap when they go forward."},
		{Name: "concurrency", Kind: choice(api.ConcurrencyForbid, api.ConcurrencyReplace), Default: `"forbid"`,
			Doc: "What to do when a run is due while another is in progress. forbid: skip the new run. replace: " +
				"cancel the old one. Runs of a job never overlap, because they share its volumes."},
		{Name: "starting_deadline", Kind: durationKind, Default: "None",
			Doc: "How late a scheduled run may start, for example after an engine outage, before it counts as " +
				"missed. None means no limit: a single run makes up for all late ones."},
		{Name: "completions", Kind: intKind(1, maxCompletions), Default: "1",
			Doc: "Number of tasks that must succeed."},
		{Name: "parallelism", Kind: intKind(1, maxCompletions), Default: "1",
			Doc: "Number of tasks that run at the same time."},
		{Name: "retries", Kind: countKind, Default: "0",
			Doc: "Maximum number of retries for a failed task. With 0, a task on a node that is down isn't replaced " +
				"either; see reschedule_after."},
		{Name: "on_demand", Kind: boolKind, Default: "False",
			Doc: "Run only when started by an operator (orch job run) or by a rollout, through r.run() or " +
				"rollout(before = ..., after = ...). Jobs in before and after are always on demand."},
		{Name: "on_rollback", Kind: choice("run", "skip", "always"), Default: `"run"`,
			Doc: "Whether orch rollback runs the job's old version. Use skip for migrations, because an old " +
				"migration tool usually refuses a newer schema. A job in rollout(after = ...), such as a purge of " +
				"a cache, only runs if this is always. Automatic rollbacks never run jobs."},
		{Name: "on_update", Kind: choice("finish", "stop"), Default: `"finish"`,
			Doc: "What a deployment or rollback that changes the job does to a run that its schedule or an operator " +
				"has started. finish: let it finish on its old version, unless it would be a second writer. stop: " +
				"end it. A job that runs once for each version is always stopped."},
		{Name: "timeout", Kind: durationKind, Default: `"1h"`, Doc: "Time limit for the whole job."},
	}, taskParams...),
	Elsewhere: elsewhere,
	Example: `migrate = job("migrate", image = "app:2", command = ["migrate", "up"], on_rollback = "skip")
web = service("web", image = "app:2", depends_on = [done(migrate)])`,
	build: func(c *call) (starlark.Value, error) { return c.service(), nil },
}
