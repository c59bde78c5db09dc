package together

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestRenamedVolumesKeepTheirData runs scripts after a first deployment with the volume "data". A line must succeed,
// unless " => " and a pattern for its output follow. The line "has TASK" requires that this task is the only one of
// slot 1 that runs, and that it has what the first one wrote; without its attempt, any task of the slot will do.
func TestRenamedVolumesKeepTheirData(t *testing.T) {
	const old, has, same = "deploy shop db backup", "has shop/db.1#", "has shop/db.1#1"
	const plain, slots = old + " volume=store", old + " volume=store-N"
	const renamed, command = plain + " renamed", "orch volume rename shop/data store"
	for name, script := range map[string][]string{
		"playbook": {
			renamed, same, "orch volume ls => shop/store .* stored as shop/data", renamed, plain, old, same,
			"orch stack rollback shop 1", same, "orch stack rm shop", plain, has,
		},
		"command": {
			command, command, plain, "orch volume rename shop/store third", renamed, "orch volume ls => shop/third",
			"orch volume rename shop/third data", `orch volume ls => \nshop/data`, same,
		},
		"automatic rollback": {slots + " renamed upgrade tag=bad", "wait 30m", has, slots, has},
		"node down":          {"orch volume move shop/data n2", "down n2", command, "up n2", plain, "wait 2m", has},
		"other commands": {
			renamed, "orch backup run shop/store", "orch backup ls shop/store => (?s)off.*off",
			"orch volume restore shop/store", has, "orch volume undelete shop/store", has,
			"orch volume move shop/store n3", has, "orch volume inspect shop/store => n3",
			"orch volume restore shop/store --as shop/data => names of the same volume",
		},
		"per slot": {
			slots + " renamed", has, "orch service scale shop/db=2", `orch volume ls => shop/store-2 .* shop/db\.2`,
			"orch backup run shop/store-1", "orch volume rename shop/store-2 data => belongs to the renamed",
			"orch stack rollback shop 1", has,
		},
		"per slot after one copy for all": {
			"deploy shop db uploads copies=one", "deploy shop db uploads copies=one per-slot-uploads", "wait 2m",
			`orch volume ls => shop/uploads-1 +n\d +shop/web\.1 +[^ ]* +ok`, "orch volume move shop/uploads-2",
			`orch volume ls => shop/uploads-1 +n\d +shop/web\.1 +[^ ]* +ok`,
		},
		"per slot by command": {"orch volume rename shop/data store-1", same, slots, has},
		"snapshot": {
			slots + " renamed snapshot upgrade tag=2", "wait 30m", "orch stack rollback shop 1 --data", has,
		},
		"several copies": {
			old + " per-node", "orch service scale shop/db=2", slots + " renamed => a copy on each node", command, same,
			`orch volume ls => shop/store .*\nshop/store `,
		},
		"deployed by mistake": {
			plain, "wait 30m", renamed + " => `" + command + " --replace`", command + " => error: .*--replace puts",
			command + " --replace", has, renamed, "wait 50h", "orch volume ls --trash => shop/store",
			"orch stack rollback shop 2", has, "orch volume restore shop/store => Restored shop/data", has,
			"orch volume undelete shop/store", "orch service restart shop/db", has, "orch volume rm shop/store",
			"orch volume purge shop/store", "orch backup ls shop/store => stored as shop/data",
			"orch backup rm shop/store 0000000f => not one of the backups that are stored as",
			"orch backup ls shop => shop/store .* a rename has replaced",
			"orch backup rm shop/store --all => a rename has replaced", "wait 2h",
			"orch backup rm shop/store --all => are stored as", has,
		},
		"name in the trash": {
			plain, "wait 30m", old, "wait 30m", "orch volume rm shop/store",
			command + " => error: .*`orch volume purge shop/store`.*--replace",
			renamed + " => `orch volume purge shop/store`.*`" + command + " --replace`",
			command + " --replace => is now named", has, renamed, "orch volume ls --trash => shop/store .*removed",
		},
		"name that was purged": {
			plain, "wait 30m", old, "wait 30m", "orch volume rm shop/store", "orch volume purge shop/store",
			renamed, has,
		},
		"both in a removed stack": {
			plain, "wait 30m", "orch stack rm shop", "wait 2m",
			renamed + " => deploy the stack with the name .data. and run `" + command + " --replace`",
			old, "wait 30m", command + " --replace", renamed, has,
		},
		"secret that waits for a release": {
			"orch secret create key - --replace", old + " key", "orch secret create shop/key -",
			command + ` => (?s)is now named store.*release 3\n.*~ service web.*to its own.*Converged`, same,
			`orch volume rename shop/store third => ^Volume [^\n]*\n$`,
		},
		"secret that waits for a replacement": {
			"orch secret create key - --replace", plain + " key", "wait 30m", "orch secret create shop/key -",
			command + " --replace => ~ service web", has,
		},
		"per slot by mistake": {slots, "wait 30m", "orch volume rename shop/data store-1 --replace", has, slots, has},
		"in progress": {
			"orch volume move shop/data n2 --detach &", command + " => the move .* is in progress", "wait 30m",
			plain + " upgrade tag=slow &", command + " --replace => release 2 is in progress", "orch stack stop shop",
			command + " --replace", "orch stack start shop", "wait 30m", has,
		},
		"nothing to rename": {
			"deploy team-app db volume=store renamed", "deploy team-app db volume=store renamed",
			`orch volume ls team-app => team-app/store .* ok[ -]*\n`, "orch volume rename shop/x y => no volume",
			"orch volume rename shop/data a/b => invalid volume name",
		},
	} {
		t.Run(name, func(t *testing.T) { expectAll(t, append([]string{old, "wait 2m"}, script...)) })
	}
}

func expectAll(t *testing.T, script []string) {
	c := play(t, func(c *cluster) {
		for _, line := range script {
			if c.fault == nil {
				c.expect(line)
			}
		}
	})
	require.NoError(t, c.fault, strings.Join(c.story, "\n"))
}

func (c *cluster) expect(line string) {
	if want, ok := strings.CutPrefix(line, "has "); ok {
		var found []string
		for task, uses := range c.Mounted() {
			if strings.HasPrefix(task, "shop/db.1#") {
				found = append(found, task)
				if w := uses[0].Copy.Writes; uses[0].ID != "shop/data" || len(w) == 0 || w[0].By != "shop/db.1#1" {
					c.failf("%s lacks the first task's data: %s has %v", task, uses[0].ID, w)
				}
			}
		}
		if len(found) != 1 || !strings.HasPrefix(found[0], want) {
			c.failf("%v run, want %s", found, want)
		}
		return
	}
	line, want, _ := strings.Cut(line, " => ")
	if out, err := c.run(line); want == "" && err != nil || !regexp.MustCompile(want).MatchString(out) {
		c.failf("%s: got %q, want %q", line, out, want)
	}
}
