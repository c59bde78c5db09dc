# The parts of `make test-all` that CI leaves out, and the changes that call for each. `make test-changed` reads this
# file, and the tests of cmd/changed check that each pattern selects something and that no test on hosts is forgotten.
#
#   target      the Makefile's target
#   run         patterns for the names of its tests, as in RUN; without them, the whole target runs
#   time        how long the part takes, measured as CONTRIBUTING.md describes
#   paths       patterns as in .dockerignore: a folder stands for everything in it, and ! makes an exception
#   containing  a regular expression that a file in paths must also contain
#   note        what to know before it runs

- target: test-arm64
  time: 20s
  paths: [playbooks/eval, go.mod, cmd/e2e/arm64]

- target: test-demo
  time: 70s
  paths: [cmd/demo, playbooks/tick.star]

- target: test-install
  time: 2m
  note: It tests the last commit, so commit your change first.
  paths: [cmd/dist, Makefile, cmd/e2e/install]

- target: test-browser
  time: 3m
  paths: [cmd/internal/web, agent/dataplane/ingress, cmd/e2e/browser]

- target: test-restic
  time: 8m
  note: Its first run builds two versions of restic and the S3 server versitygw.
  paths: [internal/restic, engine/api/repository]

- target: test-unprivileged
  time: 14m
  paths: [agent/runtime/process, agent/runtime/docker, agent/runtime/taskfiles, agent/backup, .ci/unprivileged]

- target: test-race
  time: 16m
  paths: ["**/*.go", "!cmd/e2e", "!cmd/internal/testhosts"]
  containing: '(?m)^\s*go [a-zA-Z]|\.Go\(|sync\.(RW)?Mutex|\.R?Lock\(\)'

- target: test-hosts
  run: [NetworkOnHosts, PublishedOnHosts, Sleep, OnThreeHosts, LostTask, Firewalls, CleanupOnAHost]
  time: 10m
  paths:
    - agent/dataplane
    - engine/dispatch
    - engine/control/scale
    - cmd/e2e/hosts/cleanup_test.go
    - cmd/e2e/hosts/firewall_test.go
    - cmd/e2e/hosts/leader_test.go
    - cmd/e2e/hosts/lost_test.go
    - cmd/e2e/hosts/network_test.go
    - cmd/e2e/hosts/overlay*
    - cmd/e2e/hosts/port53_test.go
    - cmd/e2e/hosts/sleep_test.go

- target: test-hosts
  run: [EngineCutOff]
  time: 1m
  paths:
    - agent/dataplane/arp.go
    - engine/clusterapi/leaderproxy
    - engine/membership/*.go
    - engine/monitor/problem/cut_off.go
    - cmd/internal/clients/detour.go
    - cmd/e2e/hosts/cut_off_test.go

- target: test-hosts
  run: [PathToTheOutside, PathToTheOwnHost, DivertedPort, LimitsOfTasks, OverdueJob]
  time: 3m
  paths:
    - agent/dataplane/check*
    - agent/dataplane/volley.go
    - agent/dataplane/firewall
    - agent/usage/limits*
    - engine/control/status/job_overdue.go
    - cmd/e2e/hosts/limits_test.go
    - cmd/e2e/hosts/outside_test.go
    - cmd/e2e/hosts/overdue_test.go

- target: test-hosts
  run: [BehindNAT]
  time: 2m
  paths:
    - agent/dataplane
    - agent/image
    - agent/volume
    - engine/dispatch
    - engine/image
    - engine/volume
    - cmd/internal/push
    - cmd/e2e/hosts/image_test.go
    - cmd/e2e/hosts/*nat_test.go

- target: test-hosts
  run: [VolumesOnHosts, SetsKeep, Presets, RedisOnAReadOnlyDisk, DatabaseRecipes]
  time: 24m
  paths:
    - agent/backup
    - agent/volume
    - engine/backup
    - engine/volume
    - internal/restic
    - playbooks/lib/database.star
    - playbooks/lib/presets.star
    - cmd/e2e/hosts/databases_test.go
    - cmd/e2e/hosts/presets_test.go
    - cmd/e2e/hosts/sets*
    - cmd/e2e/hosts/testdata/presets.star
    - cmd/e2e/hosts/volume_cases_test.go

- target: test-hosts
  run: [Restore]
  time: 3m
  paths:
    - agent/backup
    - agent/volume
    - engine/backup
    - engine/membership
    - engine/volume
    - internal/restic
    - cmd/internal/bootstrap
    - cmd/internal/daemon
    - cmd/internal/sshexec
    - cmd/e2e/hosts/rehearsal_test.go
    - cmd/e2e/hosts/restore_test.go

- target: test-hosts
  run: [Bootstrap, Identities, WithARole]
  time: 3m
  paths:
    - engine/membership
    - cmd/internal/bootstrap
    - cmd/internal/daemon
    - cmd/internal/sshexec
    - cmd/e2e/hosts/bootstrap_test.go
    - cmd/e2e/hosts/identity_test.go
    - cmd/e2e/hosts/rented_test.go
    - cmd/e2e/hosts/reset_test.go
    - cmd/e2e/hosts/role_test.go

- target: test-hosts
  run: [BuiltImagesOnHosts, ImagesFill, Registry, Outage]
  time: 2m
  paths:
    - agent/image
    - agent/runtime/docker
    - engine/image
    - cmd/internal/build
    - cmd/internal/push
    - cmd/e2e/hosts/image*
    - cmd/e2e/hosts/outage_test.go
    - cmd/e2e/hosts/registry_test.go

- target: test-hosts
  run: [PatchesArrive]
  time: 3m
  paths:
    - agent/runtime/docker/digest*
    - engine/clusterapi/draft/refresh*
    - engine/image/refresh
    - engine/image/tagcheck
    - engine/image/tags
    - cmd/e2e/hosts/refresh_test.go

- target: test-hosts
  run: [Compose]
  time: 9m
  note: Its first run downloads Debian 13's Compose.
  paths: [agent/runtime/docker, playbooks/compose, cmd/e2e/hosts/compose*, cmd/e2e/hosts/testdata/compose*]

- target: test-hosts
  run: [FirstChange]
  time: 6m
  note: It builds earlier releases from Git's history.
  paths: [playbooks/compose, engine/clusterapi/draft, agent/runtime/projectfolder, cmd/e2e/hosts/upgrade_c*, cmd/e2e/hosts/testdata/checkouts.txtar]

- target: test-hosts
  run: [UpgradeRepairs]
  time: 1m
  note: It builds an earlier release from Git's history.
  paths: [agent/runtime/taskfiles, cmd/e2e/hosts/executable_test.go]

- target: test-hosts
  run: [LogArchive]
  time: 1m
  paths: [agent/logs, cmd/e2e/hosts/log_archive_test.go]

- target: test-hosts
  run: [RoomOnAHost]
  time: 4m
  paths: [agent/space, agent/forecast, agent/history, agent/shortages.go, cmd/e2e/hosts/room_test.go]

- target: test-hosts
  run: [Problems]
  time: 27m
  note: RUN=Problems/NAME repeats one fault.
  paths: [engine/monitor/problem, engine/monitor/examiner, agent/symptom, cmd/e2e/hosts/problems*]

- target: test-hosts
  run: [Guarded, RollbackUnderLoad]
  time: 9m
  paths:
    - internal/traffic
    - engine/monitor/review
    - engine/control/rollout
    - playbooks/lib/traffic.star
    - cmd/e2e/hosts/guarded*
    - cmd/e2e/hosts/rollback_test.go

- target: test-hosts
  run: [Postgres.*Recipes]
  time: 16m
  note: Its first run downloads Debian 13's packages.
  paths:
    - agent/backup
    - agent/volume
    - engine/backup
    - engine/volume
    - internal/restic
    - docs/point-in-time.md
    - docs/postgres.md
    - playbooks/lib/postgres
    - playbooks/lib/postgres.star
    - cmd/e2e/hosts/**/postgres*

- target: test-hosts
  run: [Postgres.*Faults, PostgresFailover, ArchiveTrials, ArchiveScripts, PostgresDatabases, PostgresExtension,
        PostgresImage, PostgresRefresh]
  time: 22m
  paths: [playbooks/lib/postgres, playbooks/lib/postgres.star, cmd/e2e/hosts/**/postgres*]

- target: test-hosts
  run: [RecoveryTakesOneCommand]
  time: 50m
  note: RUN=RecoveryTakesOneCommand/1 leaves out the three instances, which wait two minutes for each lost node.
  paths:
    - agent/backup/replay.go
    - engine/backup/capture.go
    - engine/backup/history*
    - engine/backup/match*
    - engine/dispatch/postgres
    - engine/volume/operation
    - playbooks/lib/postgres/scripts/archive
    - cmd/e2e/hosts/postgres_recovery*
    - cmd/e2e/hosts/testdata/postgres-uploads.py

- target: test-hosts
  run: [MariaDB, WordPress]
  time: 4m
  note: Its first run downloads Debian 13's packages.
  paths:
    - docs/mariadb.md
    - playbooks/examples/wordpress.star
    - playbooks/lib/mariadb
    - playbooks/lib/mariadb.star
    - cmd/e2e/hosts/mariadb_test.go
    - cmd/e2e/hosts/testdata/wordpress-images.sh

- target: test-hosts
  run: [Guides]
  time: 9m
  note: Its first run downloads Debian 13's packages.
  paths: [README.md, docs/*.md, playbooks/examples, cmd/e2e/hosts/guides_test.go]
  containing: 'stack\(|compose\(|TestGuides' # a page without a playbook has nothing to deploy

- target: test-hosts
  time: 104m
  paths: [cmd/internal/testhosts, cmd/e2e/*.go, cmd/e2e/hosts/main_test.go, cmd/e2e/hosts/world_test.go]
