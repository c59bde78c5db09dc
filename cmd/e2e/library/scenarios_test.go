package library

const resume = `load wal partial compare resume; primary=$(describe_primary) && resume "$primary"`

var scenarios = []scenario{
	{
		name: "prune keeps what may have lost commits",
		prepare: `make_history 1 1; make_history 2 2; make_history 3 3 4
			touch volume/1/closed volume/2/closed
			echo replaced >volume/1/notice
			echo gap >volume/2/notice`,
		action: "load prune; prune 1 0 0",
		result: "cd volume; echo * */base-* 3/wal/*",
		want:   "1 3 1/base-1 3/base-4 3/wal/000000010000000000000004",
	},
	{
		name:    "prune keeps what is too young",
		prepare: "make_history 1 1; make_history 2 2 3; touch volume/1/closed",
		action:  "load prune; prune 1 4320 10",
		result:  "cd volume; echo */base-*/time */base-*/expired",
		want:    "1/base-1/time 2/base-3/time 2/base-2/expired",
	},
	{
		name: "resume after a backup has missed the newest segment",
		prepare: `create_server; archive_after ''; shrink_bases
			rm volume/1/wal/*.partial`,
		action: resume,
		result: "list_histories; ls volume/1/wal/*.partial | wc -l",
		want:   "1:open 1",
	},
	{
		name: "resume with segments that have no record",
		prepare: `create_server; archive_after ''; shrink_bases
			touch volume/1/wal/0000000100000000000000F1.partial
			cp volume/1/open/* volume/1/wal/0000000100000000000000F0.partial`,
		action: resume,
		result: "list_histories; ls volume/1/wal/*.partial | wc -l",
		want:   "1:open 1",
	},
	{
		name: "resume after a failover",
		prepare: `create_server; archive_after 'copy_server'; archive_after 'fill_segments 2'; shrink_bases
			revert_server; promote_server`,
		action: resume,
		result: `list_histories; ls volume/1/base-*/time | wc -l
			fork=$(query 'SELECT substr(pg_walfile_name(pg_current_wal_lsn()), 9)')
			ls volume/1/wal | sed -n "\$s/$fork/FORK/p"`,
		want: "1:open 1\n00000001FORK.partial",
	},
	{
		name: "resume on earlier data",
		prepare: `create_server; copy_server; archive_after ''; shrink_bases
			revert_server; start_server`,
		action: resume,
		result: "list_histories",
		want:   "1:closed,replaced 2:open",
	},
	{
		name: "resume after a history without a base backup",
		prepare: `create_server; make_history 1 1; touch volume/1/closed
			write_files 2/wal/useless; echo '1 0 one' >volume/2/source`,
		action: resume,
		result: "list_histories; ls volume/2/wal",
		want:   "1:closed,replaced 2:open",
	},
	{
		name:    "second names of partial segments",
		prepare: "write_files 1/wal/A 1/open/A 1/wal/B.partial",
		action:  "load partial; secure_partials $ARCHIVE/1 && echo >tmp/confirmed",
		result:  "ls volume/1/open",
		want:    "B",

		invariant: "[ ! -e tmp/confirmed ] || [ -e volume/1/open/B ]",
	},
	{
		name: "base backup",
		prepare: `create_server; make_history 1 1; write_files 1/base-2/data/half
			touch -d '2 days ago' volume/1/base-1/time`,
		action: "sleep() { :; }; set -- 1; . $scripts/archive/base.sh",
		result: "ls volume/1/base-*/time | wc -l; find volume -name half",
		want:   "2",

		invariant: "[ ! -e volume/1/base- ]", // it would count as the oldest
		isOneOff:  true,                      // the next attempt is five minutes later
	},
	{
		name:    "pitr finds the latest history",
		prepare: "make_history 1 1; make_history 2 2",
		action:  `load when; point=$(locate latest) || exit; set -- $point; echo "$1 ${2##*/}" >tmp/found`,
		result:  "cat tmp/found",
		want:    "2 base-2",

		invariant: "[ ! -e tmp/found ] || grep -qx '2 base-2' tmp/found",
	},
	{
		name: "pitr replays up to its target",
		prepare: `create_server
			archive_after 'query "CREATE TABLE t AS SELECT 1 n"; now >target; query "UPDATE t SET n = 2"'
			mv volume/1/base-* base`,
		action: `load replay; read -r target <target
			trap 'PATH=$REAL_PATH; discard "$WORK"' EXIT
			replay 1 "$top/base" "$target"
			PATH=$REAL_PATH; psql -XAt -h "$WORK" -p 5433 -c 'TABLE t' >tmp/found`,
		result: "cat tmp/found",
		want:   "1",

		invariant: "[ ! -e tmp/found ] || grep -qx 1 tmp/found",
		isOneOff:  true,
	},
	{
		name:    "pitr dismiss",
		prepare: "make_history 1 1; echo replaced >volume/1/notice",
		action:  "sh $scripts/archive/pitr.sh dismiss",
		result:  "list_histories",
		want:    "1:closed",
	},
	{
		name:    "pitr reset",
		prepare: "create_server; make_history 1 1; write_files .usable undo",
		action:  "sleep() { receive_once; }; run_pitr reset --yes >tmp/said",
		result:  "ls -A volume",
		want:    "undo",

		// It has either finished, or left no request that would delete the archive later.
		invariant: `[ ! -e tmp/pitr/reset ]
			if grep -q 'is empty' tmp/said; then [ ! -e volume/1 ]; else [ -e volume/1/last ]; fi`,
	},
	{
		name:    "pitr reset without a database",
		prepare: "make_history 1 1",
		action:  "sleep() { receive_once; }; run_pitr reset --yes 2>tmp/said",
		result:  "grep -o 'Nothing was deleted' tmp/said; ls volume",
		want:    "Nothing was deleted\n1",
	},
	{
		name:    "pitr copy",
		prepare: "create_server; stop_server; rm -r $PGDATA/base/1; make_history 1 1; skip_replays",
		action: `sh quick/pitr.sh copy latest && echo >tmp/succeeded
			PATH=$REAL_PATH
			PGHOST=$top/tmp query 'SELECT pg_is_in_recovery(), count(rolpassword) FROM pg_authid' >tmp/found
			sh quick/pitr.sh copy stop`,
		result: "cat tmp/found",
		want:   "t|1",

		invariant: "if [ -e tmp/succeeded ]; then grep -qx 't|1' tmp/found; else [ ! -s tmp/found ]; fi",
		isOneOff:  true,
	},
	{
		name:    "pitr copy stop",
		prepare: "create_server",
		action: `(PATH=$REAL_PATH; pg_ctl status || start_server
				mkdir -p tmp/pitr/copy; ln -s $PGDATA tmp/pitr/copy/data)
			run_pitr copy stop`,
		result: "ls tmp/pitr; pg_ctl status || :",
		want:   "command-lock\nlock\npg_ctl: no server running",

		invariant: "[ -e tmp/pitr/copy/data ] || [ ! -e $PGDATA/postmaster.pid ]",
	},
	{
		// Each run that gets far enough exchanges the data, so the archive's record must last as long as the server.
		name: "pitr undo",
		prepare: `create_server; stop_server; mkdir records server/previous
			cp -a $PGDATA server/previous/old; printf old >server/previous/old/label
			echo "$top old 1" >records/undo; supervise_server`,
		action: "ORCH_PG_ARCHIVE=$top/records ORCH_PG_MEMBERS=; hurry; run_pitr undo --yes >tmp/said",
		result: `await_switch; query "SELECT pg_read_file('label')"; grep -o 'has the data from 1970' tmp/said`,
		want:   "old\nhas the data from 1970",

		invariant: `ORCH_PG_ARCHIVE=$top/records ORCH_PG_MEMBERS=; await_switch; hurry
			run_pitr undo 2>&1 | grep 'add --yes'
			read -r _ name _ <records/undo; [ -e server/previous/$name/global/pg_control ]`,
		isOneOff: true,
	},
	{
		name: "a server fetches restored data",
		prepare: `create_server 'port = 5433'; rm -r $PGDATA/base/*/*
			write_files pgdata/table previous/old/table previous/incoming/complete`,
		action: `cd volume/pgdata
			said=$(sh $scripts/archive/server.sh fetch $top secret 1)
			while [ "$said" = busy ]; do
				(PATH=${REAL_PATH:-$PATH}; flock $top/tmp/orch-archive.lock true)
				said=$(sh $scripts/archive/server.sh status)
			done
			echo "$said" >$top/tmp/said
			# The copy may outlive a fetch that has failed.
			PATH=${REAL_PATH:-$PATH}; flock $top/tmp/orch-archive.lock true`,
		result: "cat tmp/said; ls volume/previous/incoming",
		want:   "ok\ncomplete\ndata\nlog",

		invariant: "! grep -qx ok tmp/said || [ -e volume/previous/incoming/data/global/pg_control ]",
	},
	{
		name: "a single server takes its previous data",
		prepare: `create_server; write_files previous/old/table pgdata/table
			ln -s $PGDATA/postmaster.pid volume/pgdata`,
		action: `(PATH=$REAL_PATH; pg_ctl status || start_server)
			cd volume/pgdata; sh $scripts/archive/server.sh choose old 7 aside`,
		result: "await test ! -e $PGDATA/postmaster.pid; cat volume/switch",
		want:   "restored-7 aside",

		// It either switches now, or keeps the data under the name that the archive knows.
		invariant: `if [ -e volume/switch ]; then await test ! -e $PGDATA/postmaster.pid
			else [ -e volume/previous/old/table ]; fi`,
		isOneOff: true,
	},
	{
		name: "a server takes restored data",
		prepare: `write_files member pgdata/global/pg_control previous/incoming/data/global/pg_control
			echo 17 | tee volume/pgdata/PG_VERSION >volume/previous/incoming/data/PG_VERSION`,
		action: `cd volume/pgdata
			sh $scripts/archive/server.sh mark incoming/data 7 && sh $scripts/archive/server.sh choose incoming/data 7`,
		result:   "cat volume/chosen; ls volume/previous",
		want:     "restored-7\nrestored-7",
		isOneOff: true,
	},
	{
		name: "a single server switches",
		prepare: `write_files pgdata/global/pg_control previous/new/global/pg_control
			echo 'new old' >volume/switch`,
		action: "supervise 0",
		result: "cat volume/pgdata/global/* volume/previous/old/global/* tmp/started",
		want:   "previous/new/global/pg_control\npgdata/global/pg_control\npostgres",

		invariant: "[ ! -e tmp/started ] || grep -q new volume/pgdata/global/pg_control",
	},
	{
		name: "a single server's previous data expires",
		prepare: `write_files previous/old/global/pg_control previous/young/global/pg_control
			touch -d '4 days ago' volume/previous/old`,
		action: "supervise 1",
		result: "ls volume/previous",
		want:   "young",
	},
	{
		name:    "a single server sets its password",
		prepare: "create_server; stop_server; echo postgres >server/database",
		action:  "sh $scripts/single.sh",
		result:  "cat tmp/started",
		want:    "postgres",

		invariant: "echo 'SELECT rolpassword FROM pg_authid' | postgres --single postgres | grep SCRAM",
	},
	{
		name:    "owners get their passwords",
		prepare: "create_server",
		action:  "ORCH_PG_DATABASES=shop:shop:$top/password sh $scripts/setup.sh",
		result:  `query "SELECT datdba::regrole FROM pg_database WHERE datname = 'shop'"`,
		want:    "shop",

		invariant: "answers shop 'SELECT rolname FROM pg_authid WHERE rolpassword IS NOT NULL'",
	},
	{
		name:     "etcd is reset",
		prepare:  "write_files etcd/wal etcd.previous/wal",
		action:   "kill() { :; }; ORCH_PG_ETCD_DATA=$top/volume/etcd; . $scripts/reset-etcd.sh",
		result:   "cat volume/etcd*/wal",
		want:     "etcd/wal",
		isOneOff: true,
	},
	{
		name:    "MariaDB sets its passwords",
		prepare: "write_files mysql/user.frm; printf 11.8.2-MariaDB >volume/mariadb_upgrade_info",
		action:  "sh lib/mariadb/scripts/start.sh",
		result:  "cat tmp/started",
		want:    "mariadbd",

		invariant: `[ ! -e tmp/started ] || grep -q "x'736563726574'.*my._shop.*END IF" tmp/orch-init.sql`,
	},
	{
		name:    "MariaDB starts on an empty volume",
		prepare: "mkdir volume/lost+found",
		action:  "sh lib/mariadb/scripts/start.sh",
		result:  "cat tmp/started",
		want:    "mariadbd",
	},
	{
		name:    "MariaDB starts on a version with a build number",
		prepare: "write_files mysql/user.frm; printf 11.8.3-1-MariaDB >volume/mariadb_upgrade_info",
		action:  "sh lib/mariadb/scripts/start.sh",
		result:  "cat tmp/started",
		want:    "mariadbd",
	},
	mariaDBRefuses("another series", "printf 10.6.2-MariaDB >volume/mysql_upgrade_info", `version = "10.6" again`),
	mariaDBRefuses("data without a version", "", "docs/mariadb.md"),
	mariaDBRefuses("the data of MySQL", "printf 5.7.44 >volume/mysql_upgrade_info", "docs/mariadb.md"),
}

func mariaDBRefuses(what, prepare, advice string) scenario {
	return scenario{
		name:      "MariaDB refuses " + what,
		prepare:   "write_files mysql/user.frm\n" + prepare,
		action:    "sh lib/mariadb/scripts/start.sh 2>tmp/said",
		result:    "grep -o '" + advice + "' tmp/said",
		want:      advice,
		invariant: "[ ! -e tmp/started ]",
	}
}
