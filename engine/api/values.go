package api

// Constants for fields with a fixed set of values. They are plain strings, as the fields are: separate types would need
// a conversion at every use. TestValues compares them with the lists in the .proto files, and TestValuesAreNamed
// forbids literals in their place.

// Roles of a node. Operators read and write "worker" for RoleAgent, see RoleName.
const (
	RoleEngine = "engine"
	RoleAgent  = "agent"
)

// Roles of an operator, each with the permissions of the next one.
const (
	RoleAdmin  = "admin"
	RoleDeploy = "deploy"
	RoleView   = "view"
)

// Names of a Risk.
const (
	RiskEmptyData     = "empty-data"
	RiskLockout       = "lockout"
	RiskOtherProject  = "other-project"
	RiskOtherEnv      = "other-env"
	RiskSecondStack   = "second-stack"
	RiskOldImage      = "old-image"
	RiskNoSnapshot    = "no-snapshot"
	RiskNoCertificate = "no-certificate"
)

// Availability of a node, set by operators: it gets tasks, gets no new ones, or is emptied.
const (
	NodeActive = "active"
	NodePause  = "pause"
	NodeDrain  = "drain"
)

// Status of a node. NodeJoining, for a node that has never reported, is only shown to operators.
const (
	NodeUp      = "up"
	NodeDown    = "down"
	NodeJoining = "joining"
)

// States of an engine in the cluster.
const (
	EngineLeader      = "leader"
	EngineVoter       = "voter"
	EngineJoining     = "joining"
	EngineUnreachable = "unreachable"
)

// States of a host's daemon.
const (
	HostStarting = "starting"
	HostLocked   = "locked"
	HostRunning  = "running"
	HostDamaged  = "damaged" // its agent runs, but its engine can't use its log
	HostLeaving  = "leaving"
)

// Modes of a service. A job's tasks run to completion.
const (
	ModeReplicated = "replicated"
	ModeGlobal     = "global"
	ModeJob        = "job"
)

// Runtimes of tasks.
const (
	RuntimeDocker  = "docker"
	RuntimeProcess = "process"
)

// Policies for pulling an image.
const (
	PullMissing = "missing"
	PullAlways  = "always"
	PullNever   = "never"
)

// Protocols of ports.
const (
	ProtocolTCP  = "tcp"
	ProtocolUDP  = "udp"
	ProtocolHTTP = "http"
	// ProtocolHTTPS is that of the port for routes.
	ProtocolHTTPS = "https"
)

// Sources of a route's certificate: a public CA by ACME, the cluster's own CA for host names, secrets, the tasks that
// terminate TLS themselves, or none.
const (
	TLSAcme        = "acme"
	TLSInternal    = "internal"
	TLSSecret      = "secret"
	TLSPassthrough = "passthrough"
	TLSOff         = "off"
)

// Challenges by which a CA verifies that a host name is the cluster's (RFC 8555, RFC 8737). Nodes answer the first two.
const (
	ChallengeHTTP = "http-01"
	ChallengeALPN = "tls-alpn-01"
	ChallengeDNS  = "dns-01"
)

// Values of OwnCertificateProblem.Kind.
const (
	OwnCertificateUnusable   = "unusable"
	OwnCertificateOtherNames = "other_names"
	OwnCertificatePremature  = "premature"
	OwnCertificateExpiring   = "expiring"
	OwnCertificateExpired    = "expired"
)

// States of a host name's certificate. One that can't be renewed is failing, and still served.
const (
	CertificateValid   = "valid"
	CertificatePending = "pending"
	CertificateFailing = "failing"
)

// Modes of a published port: on every node, or only on nodes that run the service's tasks.
const (
	PortIngress = "ingress"
	PortHost    = "host"
)

// Types of mounts.
const (
	MountVolume = "volume"
	MountBind   = "bind"
	MountTmpfs  = "tmpfs"
)

// Policies for a volume whose stack is removed.
const (
	OnRemoveKeep   = "keep"
	OnRemoveDelete = "delete"
)

// How many copies a volume or a folder has.
const (
	CopiesOne     = "one"      // all tasks that mount it run on one node
	CopiesPerNode = "per_node" // each of their nodes has its own
)

// Kinds of volumes.
const (
	VolumeManaged  = "managed"  // orch creates it, and gives it generations
	VolumeExternal = "external" // a volume of Docker that somebody else has created
	VolumeFolder   = "folder"   // a path of the host that a task writes to
)

// Conditions of a copy of a volume.
const (
	VolumeOK          = "ok"
	VolumeNew         = "new"         // its node hasn't created it yet
	VolumeMissing     = "missing"     // its node reports that it is gone
	VolumeUnowned     = "unowned"     // it waits to be adopted
	VolumeOutdated    = "outdated"    // a restore has undone its replacement
	VolumeMismatched  = "mismatched"  // its service now has another runtime, or declares it as another kind
	VolumeSplit       = "split"       // data that its tasks also need is on another node
	VolumeUnreachable = "unreachable" // its node is down
	VolumeStranded    = "stranded"    // its node was removed
	VolumeInTrash     = "trash"
)

// Kinds of operations on volumes.
const (
	OperationMove    = "move"
	OperationImport  = "import"
	OperationRestore = "restore"
	OperationRecover = "recover" // a restore whose source is gone for good
	OperationBackup  = "backup"  // it only stops the tasks, and changes no generation
)

// Steps of an operation on volumes, in their order. The change to VolumeStart is the commit.
const (
	VolumeCheck     = "check"     // the target looks whether it has room
	VolumePrepare   = "prepare"   // the next tasks are prepared on the target, which fetches their images
	VolumeCopy      = "copy"      // a move: passes of the copier, while the tasks run
	VolumeReceive   = "receive"   // an import: the target unpacks the archive, while the tasks run
	VolumeRestoring = "restore"   // a restore: the target reads the backup, while the tasks run
	VolumeStop      = "stop"      // the tasks are drained and stopped
	VolumeLastPass  = "last_pass" // a move: the copier's pass over data that nothing writes to
	VolumeStart     = "start"
	VolumeMonitor   = "monitor"
)

// How a backup gets data that is consistent.
const (
	ConsistencyPause = "pause" // the writers are frozen for the last pass of a local copy
	ConsistencyStop  = "stop"  // they are stopped for it
	ConsistencyLive  = "live"  // restic reads the volume itself
	ConsistencyDump  = "dump"  // restic reads the output of a command
)

// Kinds of a BackupRun.
const (
	RunBackup   = "backup"
	RunVerify   = "verify"
	RunRestore  = "restore"
	RunForget   = "forget"
	RunSnapshot = "snapshot"
)

// Steps of a BackupRun: the first one alone, or the next four in their order.
const (
	BackupRunning  = "run"
	BackupCopy     = "copy"
	BackupStop     = "stop"
	BackupLastPass = "last_pass"
	BackupUpload   = "upload"
	BackupCapture  = "capture" // precedes BackupRunning in a restore whose replay captures
)

// States of a BackupStatus.
const (
	BackupOK      = "ok"
	BackupPending = "pending"
	BackupLate    = "late"
	BackupFailing = "failing"
	BackupRefuted = "refuted"
	BackupOff     = "off"
)

// Kinds of errors in work on backups.
const (
	BackupErrorDamaged       = "damaged"        // the repository lacks data, or has corrupt data
	BackupErrorKeyless       = "keyless"        // the repository has lost its config or its keys
	BackupErrorWrongPassword = "wrong_password" // the repository was written with another recovery key
	BackupErrorNoRestic      = "no_restic"      // restic is missing on the node, or is too old
	BackupErrorNoFolder      = "no_folder"      // the target's folder doesn't exist on the node
	BackupErrorNoRepository  = "no_repository"
	BackupErrorNoSnapshot    = "no_snapshot"
	BackupErrorOther         = "other"
)

// Steps that the advice about a backup or a volume recommends.
const (
	AdviceRunBackup     = "run_backup"
	AdviceVerifyBackup  = "verify_backup"
	AdviceRecoverVolume = "recover_volume"
	AdviceInspectTasks  = "inspect_tasks"  // only to look at the tasks of the stack
	AdviceInspectVolume = "inspect_volume" // only to look at the volume
	AdviceManual        = "manual"         // any other step, which only the text describes
)

// Steps of the test of a backup target.
const (
	TargetWrite  = "write"
	TargetRead   = "read"
	TargetDelete = "delete"
)

// Types of health checks.
const (
	HealthHTTP = "http"
	HealthTCP  = "tcp"
	HealthCmd  = "cmd"
	HealthNone = "none" // no check, not even that of the image
)

// Marks of a task that isn't a regular replica of its service's current version.
const (
	MarkOld       = "old"       // it has an earlier version
	MarkWithdrawn = "withdrawn" // it has a version that is being rolled back, or has been
	MarkCanary    = "canary"    // it is an extra task of a rollout's surge named "canary"
	MarkSurge     = "surge"     // it is any other extra task of a rollout's surge
)

// Signals of TaskSpec.stop_signal with a meaning of their own.
const (
	StopByImage = "SIGTERM" // the image's signal, or SIGTERM if it has none: the default before images counted
	StopByTerm  = "TERM"    // SIGTERM, whatever the image says
)

// Conditions of a dependency.
const (
	ConditionStarted = "started"
	ConditionReady   = "ready"
	ConditionDone    = "done"
)

// Conditions for restarting a task that has ended.
const (
	RestartAny       = "any"
	RestartOnFailure = "on-failure"
	RestartNone      = "none"
)

// When a sidecar starts, compared to the program of its task.
const (
	StartBefore = "before"
	StartAfter  = "after"
)

// What is restarted when a sidecar ends.
const (
	RestartAlone = "alone"
	RestartTask  = "task"
)

// Orders of an update: start the new task first, or stop the old one first.
const (
	OrderStartFirst = "start-first"
	OrderStopFirst  = "stop-first"
)

// Policies for a failed update.
const (
	OnFailureRollback = "rollback"
	OnFailurePause    = "pause"
	OnFailureContinue = "continue"
)

// Policies for a newer release while another one is in progress.
const (
	SupersedeCancel = "cancel"
	SupersedeQueue  = "queue"
)

// Paces of a rollback.
const (
	PacePolicy   = "policy"   // by each service's rollback policy
	PaceNow      = "now"      // all tasks at once
	PaceStrategy = "strategy" // like an update
)

// Types of probes.
const (
	ProbeHTTP    = "http"
	ProbeMetric  = "metric"
	ProbeInflux  = "influx"
	ProbeExec    = "exec"
	ProbeTraffic = "traffic"
	ProbeCompare = "compare"
	ProbeCount   = "count" // used by r.watch
	ProbeVisit   = "visit" // used by r.visit
	ProbeRoom    = "room"  // used by r.room
)

// Queries of a traffic probe.
const (
	TrafficErrorRate = "error_rate"
	TrafficRequests  = "requests"
	TrafficP50       = "p50"
	TrafficP90       = "p90"
	TrafficP99       = "p99"
)

// Phases of a release or a rollout.
const (
	PhaseQueued   = "queued"
	PhaseForward  = "forward"
	PhaseRollback = "rollback"
)

// Outcomes of a release, a rollout or a job's run; empty while it is in progress.
const (
	OutcomeSucceeded     = "succeeded"
	OutcomeRolledBack    = "rolled_back"
	OutcomePaused        = "paused"
	OutcomeFailed        = "failed"
	OutcomeNeedsOperator = "needs_operator"
	OutcomeSuperseded    = "superseded"
	OutcomeCancelled     = "cancelled" // only of a job's run, or of an operation on volumes
	OutcomeMissed        = "missed"    // only of a job's run: it never started
)

// What starts a job's run.
const (
	TriggerSchedule = "schedule"
	TriggerRelease  = "release"
	TriggerRollout  = "rollout"
	TriggerOperator = "operator"
)

// What happens to a job's run that is due while another one is in progress: it doesn't start, or replaces the other.
const (
	ConcurrencyForbid  = "forbid"
	ConcurrencyReplace = "replace"
)

// Outcomes of a release whose stack was stopped or removed meanwhile. They are only shown to operators.
const (
	OutcomeStopped = "stopped"
	OutcomeRemoved = "removed"
)

// Actions of a release's step on its service.
const (
	ActionCreate  = "create"
	ActionRollout = "rollout"
	ActionScale   = "scale"
	ActionReload  = "reload"
	ActionChange  = "change"
	ActionRun     = "run"
	ActionRemove  = "remove"
)

// States of a release's step; empty while it is pending.
const (
	StepBegun     = "begun"
	StepDone      = "done"
	StepFailed    = "failed"
	StepRestoring = "restoring"
	StepRestored  = "restored"
)

// Kinds of a rollout's operations.
const (
	OpBegin       = "begin"
	OpReplace     = "replace"
	OpSurge       = "surge"
	OpAdopt       = "adopt"
	OpDrop        = "drop"
	OpWaitHealthy = "wait_healthy"
	OpPause       = "pause"
	OpCheck       = "check"
	OpAnalyze     = "analyze"
	OpTraffic     = "traffic"
	OpWaitSignal  = "wait_signal"
	OpRun         = "run"
	OpEvent       = "event"
	OpSnapshot    = "snapshot"
	OpHolders     = "holders"
	OpWatch       = "watch"
	OpVisit       = "visit"
	OpRoom        = "room"
	OpSucceed     = "succeed"
	OpFail        = "fail"
)

// The versions that an OpVisit asks, in its Text.
const (
	VisitOld = "old"
	VisitNew = "new"
)

// Trial is the Text of an OpTraffic during which replaced tasks keep running.
const Trial = "trial"

// Signals to a rollout. A strategy may wait for other ones.
const (
	SignalPause   = "pause"
	SignalResume  = "resume"
	SignalAbort   = "abort"
	SignalRetry   = "retry"
	SignalPromote = "promote"
)

// Formats of what a webhook gets.
const (
	FormatJSON    = "json"
	FormatSlack   = "slack" // also of Mattermost and others that copy it
	FormatDiscord = "discord"
	FormatOTLP    = "otlp"
)

// Actions of an operator on a stack.
const (
	StackStop   = "stop"
	StackStart  = "start"
	StackRemove = "remove"
)

// Actions of a plan's change.
const (
	ChangeCreate = "create"
	ChangeUpdate = "update"
	ChangeDelete = "delete"
)

// Kinds of objects in a plan's change.
const (
	KindService = "service"
	KindJob     = "job"
	KindNetwork = "network"
	KindVolume  = "volume"
	KindSecret  = "secret"
	KindConfig  = "config"
	KindStack   = "stack"
)

// Effects of a plan's change on running tasks. EffectKeepsValue is for secrets, and EffectRename for volumes.
const (
	EffectRollout    = "rollout"
	EffectInPlace    = "in-place"
	EffectReload     = "reload"
	EffectStart      = "start"
	EffectStop       = "stop"
	EffectKeepsValue = "keeps-value"
	EffectRename     = "rename"
	EffectNone       = "none"
)

// States of a service, as operators see it. If its last rollout failed, the state is the rollout's outcome.
const (
	ServiceWaiting     = "waiting"
	ServiceStarting    = "starting"
	ServiceUpdating    = "updating"
	ServiceRollingBack = "rolling back"
	ServiceRunning     = "running"
	ServiceScaling     = "scaling"
	ServiceReloading   = "reloading"
	ServiceDegraded    = "degraded"
	ServiceFailing     = "failing"
	ServiceFailed      = "failed"
	ServiceStopping    = "stopping"
	ServiceStopped     = "stopped"
	ServiceIdle        = "idle"
	ServiceScheduled   = "scheduled"
	ServiceCompleted   = "completed"
	ServiceAsleep      = "asleep" // autoscale has taken it down to no tasks
)

// Kinds of changes of a service's Scale.
const (
	ScalePolicy = "policy"
	ScaleSleep  = "sleep"
	ScaleWake   = "wake"
	ScalePin    = "pin"
	ScaleAuto   = "auto"
	ScaleBounds = "bounds" // a release has brought the count within its bounds
)

// States of a network's member.
const (
	MemberStarting = "starting"
	MemberReady    = "ready"
	MemberDraining = "draining"
	MemberStopping = "stopping"
)

// Scopes of an event.
const (
	ScopeCluster = "cluster"
	ScopeNode    = "node"
	ScopeStack   = "stack"
	ScopeService = "service"
	ScopeTask    = "task"
	ScopeRollout = "rollout"
	ScopeVolume  = "volume"
	ScopeBackup  = "backup"
)

// Subjects of a network check.
const (
	CheckNode     = "node"
	CheckClock    = "clock"
	CheckRelay    = "relay"
	CheckMesh     = "mesh"
	CheckPackets  = "packets"
	CheckNetworks = "networks"
	CheckNames    = "names"
	CheckPorts    = "ports"
	CheckDNS      = "dns"
	CheckOverlay  = "overlay"
	CheckFirewall = "firewall"

	CheckDelay     = "delay"     // the round trip to another node
	CheckLinks     = "links"     // the devices and routes between tasks and their own node
	CheckOutside   = "outside"   // the path from tasks to what lies beyond their node
	CheckResolvers = "resolvers" // the host's DNS servers, which resolve all other names for tasks
	CheckARP       = "arp"       // the host's permanent ARP entry for a node that it doesn't reach
	CheckPath      = "path"      // between the leader and a node that is down, although others reach it
)

// Streams of a task's output.
const (
	StreamStdout = "stdout"
	StreamStderr = "stderr"
)

// Levels of log lines, by which LogFilter selects them.
const (
	LevelDebug = "debug"
	LevelInfo  = "info"
	LevelWarn  = "warn"
	LevelError = "error"
)

// States of the cluster's trust. During a CA rotation, the state is the current step instead.
const (
	TrustStable = "stable"
)

// Encodings of a Compression.
const (
	EncodingZstd = "zstd"
	EncodingGzip = "gzip"
)

// Values of Sticky.SameSite.
const (
	SameSiteLax    = "lax"
	SameSiteStrict = "strict"
	SameSiteNone   = "none"
)

// Values of ListedImage.KeptFor.
const (
	KeptForUse      = "use"      // its stack runs it, or is being updated to it
	KeptForRollback = "rollback" // a plain rollback would deploy it
	KeptForHistory  = "history"  // only older or failed releases name it
	KeptForPush     = "push"     // it was pushed recently, so a release may follow
)

// Providers of a CiRule.
const (
	CiGitHub = "github"
	CiGitLab = "gitlab"
)

// Implementations of WireGuard on a node.
const (
	MeshKernel    = "kernel"
	MeshUserspace = "userspace"
)

// OnChangeFile has a task's file replaced without a signal. Other values of on_change are names of signals.
const OnChangeFile = "file"

// Kinds of a Symptom. They are also the codes of the problems that they cause.
const (
	SymptomNotListening       = "not_listening"
	SymptomRequestsFailing    = "requests_failing"
	SymptomOutOfMemory        = "out_of_memory"
	SymptomOutOfPids          = "out_of_pids"
	SymptomPaused             = "task_paused"
	SymptomWarning            = "task_warning"
	SymptomRequestsSlow       = "requests_slow"
	SymptomResponsesChanged   = "responses_changed"
	SymptomRequestsUnreliable = "requests_unreliable"
	SymptomRequestsStopped    = "requests_stopped"
	SymptomLimitNear          = "limit_near"
	SymptomLimitReached       = "limit_reached"
)

// Resources of a Limit.
const (
	LimitOpenFiles        = "open_files"
	LimitUserProcesses    = "user_processes"
	LimitLocalPorts       = "local_ports"
	LimitTmpfsBytes       = "tmpfs_bytes"
	LimitTmpfsInodes      = "tmpfs_inodes"
	LimitProcessIDs       = "process_ids"
	LimitThreads          = "threads"
	LimitConnections      = "tracked_connections"
	LimitInotifyInstances = "inotify_instances"
	LimitInotifyWatches   = "inotify_watches"
	LimitCPUQuota         = "cpu_quota"
)

// Kinds of a Consumer.
const (
	ConsumerLayer  = "layer"  // what a task has written outside its mounts
	ConsumerLog    = "log"    // a task's output
	ConsumerVolume = "volume" // a volume, or a folder of the host that a task may write to
	ConsumerTasks  = "tasks"  // the processes of a service's tasks on the node
)

// Resources of a Shortage.
const (
	ResourceDisk   = "disk"
	ResourceInodes = "inodes"
	ResourceMemory = "memory"
	ResourceCPU    = "cpu"
)

// Types of the events of a Problem.
const (
	ProblemRaised = "problem.raised"
	ProblemEnded  = "problem.ended"
)

// States of a HealthVerdict.
const (
	HealthOK             = "ok"
	HealthDegraded       = "degraded"        // it serves, but lacks tasks; or a job's run fails
	HealthDown           = "down"            // no task serves, or no client can reach one
	HealthFailingClients = "failing_clients" // tasks are ready, but their clients fail
	HealthAsleep         = "asleep"
	HealthStopped        = "stopped" // it isn't meant to serve
)

// States of a ChangeVerdict.
const (
	ChangeNone             = "none"
	ChangeProgressing      = "progressing"
	ChangeQueued           = "queued"  // another change comes first
	ChangeBlocked          = "blocked" // it goes on by itself once its obstacle is gone
	ChangeAwaitingOperator = "awaiting_operator"
	ChangeFailedRestored   = "failed_restored" // it has failed, and was undone
	ChangeFailedMixed      = "failed_mixed"    // it has failed, and wasn't undone, or only in part
)

// Codes of a VerdictCause.
const (
	// Why a task doesn't serve. Nothing has gone wrong in the first three cases.
	CauseFirstStart  = "first_start" // the service is new
	CauseStarting    = "starting"
	CauseOperation   = "operation" // a move, an import, a restore or a backup of its data
	CauseTaskFailing = "task_failing"
	CauseTaskUnready = "task_unready" // it runs, but its health check has begun to fail
	CauseTaskSlow    = "task_slow"    // its health checks time out
	CauseNodeDown    = "node_down"
	CauseNodeStopped = "node_stopped" // its node is drained with --stop
	CauseNodeFaulty  = "node_faulty"  // its node is up, but can't start or observe it
	CauseNodePaused  = "node_paused"  // the only node that can run it is paused or drained
	CauseNoNode      = "no_node"
	CauseData        = "data" // a volume is missing, or needs an operator's decision
	CauseDependency  = "dependency"

	// Other causes of a health.
	CauseUnreachable = "unreachable" // no node can serve its ports or routes
	CauseSymptom     = "symptom"
	CauseRoleVacant  = "role_vacant"
	CauseRunFailed   = "run_failed"
	CauseIdle        = "idle"
	CauseStopped     = "stopped"
	CauseRemoved     = "removed"
	CauseNoReplicas  = "no_replicas"

	// Other causes of a change.
	CauseRelease  = "release"
	CauseRollback = "rollback"
	CauseReload   = "reload"
	CauseTasks    = "tasks"  // tasks start, move or stop outside of a release
	CauseSignal   = "signal" // a strategy waits for one, such as promote
	CausePaused   = "paused"

	CauseUnknown = "unknown"
)

// Values of Sample.Finding.
const (
	FindingUnproven    = "unproven"     // it may be worse, so more requests are worth waiting for
	FindingSuspicious  = "suspicious"   // it is probably worse
	FindingWorse       = "worse"        // it clearly fails more requests than the old version
	FindingBroken      = "broken"       // it fails nearly everything, and nothing shows that the old version did too
	FindingBothFailing = "both_failing" // the old version has begun to fail as well
)

// ReleaseRegressed is the type of the event which reports that a release's new version fails requests.
const ReleaseRegressed = "release.regressed"

// Kinds of a TagQuery.
const (
	TagHead      = "head"
	TagPlatforms = "platforms"
	TagCreated   = "created"
)

// States of an ImageStanding.
const (
	ImageCurrent   = "current"
	ImageOutdated  = "outdated"
	ImageUnchecked = "unchecked"
	ImagePinned    = "pinned"
	ImageBuilt     = "built"
)
