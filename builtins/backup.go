package builtins

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.starlark.net/starlark"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

var (
	consistencyChoices = choice(api.ConsistencyPause, api.ConsistencyStop, api.ConsistencyLive)
	consistencyKind    = Kind{Name: "string or dump", Stub: "str | dump_", Choices: consistencyChoices.Choices,
		read: func(v starlark.Value) (any, error) {
			if v.Type() == "dump" {
				return v, nil
			}
			if way, err := consistencyChoices.read(v); err == nil {
				return way, nil
			}
			text, _ := starlark.AsString(v)
			hint := Suggest(text, consistencyChoices.Choices)
			if text == api.ConsistencyDump {
				hint = "write it as in " + constructors["dump"]
			}
			return nil, wrongHint(`"pause", "stop", "live" or a dump`, v, hint)
		}}
	backupKind = Kind{Name: "backup or False", Stub: "backup_ | bool", read: func(v starlark.Value) (any, error) {
		if v == starlark.False {
			return false, nil
		}
		return kindOf("backup").read(v)
	}}
	verifyJobKind = Kind{Name: "job", Stub: "job_", read: func(v starlark.Value) (any, error) {
		if v.Type() == "job" {
			return v, nil
		}
		return nil, wrongHint("a job", v, "write it as in "+constructors["job"])
	}}
	// keepKind reads its counts as texts, because a dict can only hold those.
	keepKind = dict(Kind{Name: "int", Stub: "int",
		read: func(v starlark.Value) (any, error) {
			n, err := intKind(0, spec.MaxKept).read(v)
			return fmt.Sprint(n), err
		},
		written: writeNumber,
	})
)

var backupFunc = &Func{
	Name: "backup",
	Doc: "How a volume is backed up, with restic.\n" +
		"`orch backup ls` shows the backups, and `orch volume restore` restores one. @orch//database.star has " +
		"presets for PostgreSQL and Redis.",
	Returns: "backup",
	Params: []Param{
		{Name: "target", Kind: textKind, Position: true,
			Doc: "Name of a target that an admin has added with `orch backup target add`."},
		{Name: "every", Kind: durationKind, Default: `"24h"`, Doc: "Time between two backups, at least a minute."},
		{Name: "keep", Kind: keepKind, Default: `{"hourly": 24, "daily": 14, "monthly": 6}`,
			Doc: "For how many of the latest hours, days and so on one backup is kept. The keys are hourly, daily, " +
				"weekly, monthly and yearly. The newest backup and the newest verified one are always kept."},
		{Name: "consistency", Kind: consistencyKind, Default: `"pause"`,
			Doc: "pause: the tasks that write to the volume are frozen for a moment, so the backup has what a power " +
				"failure would leave. stop: they are stopped and restarted instead. Both need room for a local " +
				"copy. live: files are read while they change. dump(): the output of a command is backed up."},
		{Name: "before", Kind: argvKind, Default: "[]",
			Doc: "Command to run in the task first. If it fails, so does the backup."},
		{Name: "after", Kind: argvKind, Default: "[]",
			Doc: "Command to run in the task once the data has been read, even if anything has failed."},
		{Name: "service", Kind: textKind, Default: "None",
			Doc: "Name of the service in whose task the commands run. None means the one that writes to the volume."},
		{Name: "max_pause", Kind: durationKind, Default: `"30s"`,
			Doc: "With pause or stop: the backup fails, and the tasks continue, if they would be held up for longer."},
		{Name: "timeout", Kind: durationKind, Default: `"12h"`, Doc: "Time limit for one backup or one verification."},
		{Name: "verify", Kind: verifyJobKind, Default: "None",
			Doc: "Job that checks a restored backup, and exits with 0 if it is good. It runs without networks, and " +
				"finds the data at the path where the service mounts it. It runs at no other time."},
		{Name: "verify_every", Kind: durationKind, Default: "None",
			Doc: "Time between two verifications. None means 7d with a job, and otherwise only on " +
				"`orch backup verify`. Without a job, a verification only restores the backup. " +
				"A volume's first dump is always loaded once."},
	},
	Elsewhere: map[string]string{
		"schedule":  `use every, as in every = "1h"`,
		"retention": "use keep",
		"dump":      "use consistency = " + constructors["dump"],
	},
	Example: `data = volume("data", backup = backup("offsite", every = "1h", keep = {"hourly": 24, "daily": 14}))`,
	build: func(c *call) (starlark.Value, error) {
		b := &api.BackupSpec{
			Target: c.str("target"), Every: c.duration("every"), Keep: c.keep(), Consistency: c.str("consistency"),
			Before: c.strings("before"), After: c.strings("after"), Service: c.str("service"),
			MaxPause: c.duration("max_pause"), Timeout: c.duration("timeout"), VerifyEvery: c.duration("verify_every"),
			Origin: c.origin(),
		}
		if dump := get[*Value](c, "consistency"); dump != nil {
			commands := dump.spec.(*api.BackupSpec)
			b.Consistency = api.ConsistencyDump
			b.Dump = commands.Dump
			b.Restore = commands.Restore
		}
		if c.has("max_pause") && (b.Consistency == api.ConsistencyLive || b.Consistency == api.ConsistencyDump) {
			c.errorf("max_pause", "max_pause doesn't apply, as nothing is paused: leave it out")
		}
		v := c.newValue("backup", b.Target, b, nil)
		if job := get[*Service](c, "verify"); job != nil {
			b.Verify = job.spec.Name
			b.VerifyEvery = cmp.Or(b.VerifyEvery, spec.DefaultVerifyEvery())
		}
		return v, nil
	},
}

// keep returns the parameter of that name.
func (c *call) keep() *api.BackupKeep {
	k := &api.BackupKeep{}
	periods := map[string]*uint32{
		"hourly": &k.Hourly, "daily": &k.Daily, "weekly": &k.Weekly, "monthly": &k.Monthly, "yearly": &k.Yearly,
	}
	given := c.dict("keep")
	for _, period := range sortedKeys(given) {
		if periods[period] == nil {
			c.errorf("keep", "keep has no period %q: use %s", period, strings.Join(sortedKeys(periods), ", "))
			k.Daily = max(k.Daily, 1) // or the stack would also complain that nothing is kept
			continue
		}
		n, _ := strconv.ParseUint(given[period], 10, 32) // keepKind has written it
		*periods[period] = uint32(n)
	}
	return k
}

var dumpFunc = &Func{
	Name: "dump",
	Doc: "Backs up the output of a command instead of a volume's files.\n" +
		"The output only counts if the command exits with 0. To restore it, orch starts the service on an empty " +
		"volume, without networks, and passes it to the other command.",
	Returns: "dump",
	Params: []Param{
		{Name: "command", Kind: argvKind, Position: true,
			Doc: "Writes the dump to standard output. It runs in the task, with the task's environment."},
		{Name: "restore", Kind: argvKind, Position: true,
			Doc: "Reads the dump from standard input, and fails if it can't load all of it."},
	},
	Example: `consistency = dump(["pg_dump", "-Fc", "shop"], restore = ["pg_restore", "-e", "-d", "shop"])`,
	build: func(c *call) (starlark.Value, error) {
		commands := &api.BackupSpec{Dump: c.strings("command"), Restore: c.strings("restore")}
		program := ""
		if len(commands.Dump) > 0 {
			program = commands.Dump[0]
		}
		return c.newValue("dump", program, commands, nil), nil
	},
}

// withVerifyJobs returns services and jobs, followed by the jobs that verify their backups, without repeating one.
func withVerifyJobs(listed []any) []any {
	// The key includes the origin, so that two different jobs of one name both stay, and the stack reports the clash.
	verifyJobs := map[string]any{}
	for _, s := range listed {
		for _, mount := range s.(*Service).values("mounts") {
			if job := verifyJobOf(mount); job != nil && !slices.Contains(listed, any(job)) {
				verifyJobs[declaredAt(job)+" "+job.spec.Name] = job
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(verifyJobs)) {
		listed = append(listed, verifyJobs[key])
	}
	return listed
}

// verifyJobOf returns the job that verifies the backups of a mount's volume, or nil if there is none.
func verifyJobOf(mount *Value) *Service {
	if mount.volume == nil || mount.volume.backup == nil {
		return nil
	}
	return passedAs[*Service](mount.volume.backup.arguments, "verify")
}

// completeBackups fills in what the backups of volumes take from their stack.
func (b *stackBuilder) completeBackups() {
	for i, v := range b.spec.Volumes {
		if v.Backup == nil {
			continue
		}
		if job := b.services[v.Backup.Verify]; job != nil && job.isJob() {
			job.spec.Job.OnDemand = true
		}
		if v.Backup.Service == "" {
			b.spec.Volumes[i] = proto.CloneOf(v) // several volumes may share one backup()
			b.spec.Volumes[i].Backup.Service = spec.BackupService(b.spec, v)
		}
	}
}
