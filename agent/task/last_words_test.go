package task_test

import (
	"strings"
	"testing"
	"time"

	"orch/agent/task"
)

// TestLastWords has the output of failing programs, each with the line that is the reason.
func TestLastWords(t *testing.T) {
	for name, c := range map[string]struct {
		lines string // "SECOND STREAM TEXT", o for stdout and e for stderr
		want  string
		more  bool
	}{
		"nothing":          {"", "", false},
		"empty lines only": {"0 o \n0 e  ", "", false},
		"one line":         {"0 e cannot open the door", "cannot open the door", false},
		"stderr came first": {`
0 e mkdir: can't create directory '/data/pg': Permission denied
0 o creating directory /data/pg ... `, "mkdir: can't create directory '/data/pg': Permission denied", true},
		"an old warning on stderr": {`
0 e warning: no config file, using defaults
9 o cannot reach db:5432`, "cannot reach db:5432", true},
		"Go panic": {`
0 e panic: runtime error: invalid memory address or nil pointer dereference
0 e [signal SIGSEGV: segmentation violation code=0x1 addr=0x0 pc=0x4a1b2c]
0 e 
0 e goroutine 1 [running]:
0 e main.(*server).run(0x0)
0 e 	/src/main.go:12 +0x1d
0 e main.main()
0 e 	/src/main.go:5 +0x18
0 e created by main.start in goroutine 1
0 e 	/src/main.go:9 +0x22
0 e exit status 2`, "panic: runtime error: invalid memory address or nil pointer dereference", true},
		"Python": {`
0 e Traceback (most recent call last):
0 e   File "/app/main.py", line 3, in <module>
0 e     open("/etc/app.conf")
0 e FileNotFoundError: [Errno 2] No such file or directory: '/etc/app.conf'`,
			"FileNotFoundError: [Errno 2] No such file or directory: '/etc/app.conf'", true},
		"Node.js": {`
0 e node:internal/modules/cjs/loader:1080
0 e   throw err;
0 e   ^
0 e 
0 e Error: listen EADDRINUSE: address already in use :::80
0 e     at Server.setupListenHandle [as _listen2] (node:net:1740:16)
0 e     at node:internal/main/run_main_module:28:49 {
0 e   code: 'EADDRINUSE'
0 e }
0 e 
0 e Node.js v18.19.0`, "Error: listen EADDRINUSE: address already in use :::80", true},
		"Java": {`
0 o starting
0 e Exception in thread "main" java.net.ConnectException: Connection refused
0 e 	at java.base/sun.nio.ch.Net.pollConnect(Native Method)
0 e 	... 3 more`, `Exception in thread "main" java.net.ConnectException: Connection refused`, true},
		"frames alone": {"0 e   at a\n0 e   at b", "at b", true},
	} {
		var lines []task.Line
		for line := range strings.Lines(strings.TrimPrefix(c.lines, "\n")) {
			parts := strings.SplitN(strings.TrimSuffix(line, "\n"), " ", 3)
			second := time.Duration(parts[0][0]-'0') * time.Second
			stream := map[string]string{"o": "stdout", "e": "stderr"}[parts[1]]
			lines = append(lines, task.Line{Stream: stream, Time: time.Unix(0, 0).Add(second), Text: []byte(parts[2])})
		}
		if got, more := task.LastWords(lines); got != c.want || more != c.more {
			t.Errorf("%s: %q, more %t; want %q, more %t", name, got, more, c.want, c.more)
		}
	}
}

// TestLastWordsSkipAdvice has output that was recorded from the named programs, without some dates and paths. The line
// with the cause is marked.
func TestLastWordsSkipAdvice(t *testing.T) {
	for name, output := range map[string]string{
		"GNU coreutils 9.1": `
! ls: unrecognized option '--bogus'
  Try 'ls --help' for more information.`,
		"GNU grep": `
! grep: unrecognized option '--bogus'
  Usage: grep [OPTION]... PATTERNS [FILE]...
  Try 'grep --help' for more information.`,
		"BusyBox 1.35": `
! ls: unrecognized option '--x'
  BusyBox v1.35.0 (Debian 1:1.35.0-4+deb12u1+b1) multi-call binary.

  Usage: ls [-1AaCxdLHRFplinshrSXvctu] [-w WIDTH] [FILE]...

  List directory contents`,
		"curl": `
! curl: option --bogus: is unknown
  curl: try 'curl --help' or 'curl --manual' for more information`,
		"Go's flag package": `
! flag provided but not defined: -bogus
  usage: gofmt [flags] [path ...]
    -cpuprofile string`,
		"Python 3.11, an option": `
! unknown option --bogus
  usage: python3 [option] ... [-c cmd | -m mod | file | -] [arg] ...
  Try ` + "`" + `python -h' for more information.`,
		"Python 3.11, argparse": `
  usage: -c [-h]
! -c: error: unrecognized arguments: --x`,
		"PostgreSQL 15, an option": `
! /usr/lib/postgresql/15/bin/postgres: invalid option -- 'Z'
  Try "postgres --help" for more information.`,
		"PostgreSQL 15, as root": `
! "root" execution of the PostgreSQL server is not permitted.
  The server must be started under an unprivileged user ID to prevent
  possible system security compromise.  See the documentation for
  more information on how to properly start the server.`,
		"PostgreSQL 15, no data": `
! postgres: could not access directory "/nope": No such file or directory
  Run initdb or pg_basebackup to initialize a PostgreSQL data directory.`,
		"PostgreSQL 15, its log": `
  09:38:48.712 UTC [2527] LOG:  listening on IPv4 address "127.0.0.1", port 45999
! 09:38:48.720 UTC [2527] FATAL:  could not create lock file "/nope/.s.PGSQL.45999.lock": No such file or directory
  09:38:48.724 UTC [2527] LOG:  database system is shut down`,
		"PostgreSQL 15, initdb": `
! initdb: error: cannot be run as root
  initdb: hint: Please log in (using, e.g., "su") as the (unprivileged) user that will own the server process.`,
		"Redis 7, a directive": `
  *** FATAL CONFIG FILE ERROR (Redis 7.0.15) ***
  Reading the configuration file, at line 2
  >>> 'bogus "1"'
! Bad directive or wrong number of arguments`,
		"Redis 7, a taken port": `
  * monotonic clock: POSIX clock_gettime
! # Warning: Could not create server TCP listening socket 127.0.0.1:45998: bind: Address already in use
  # Failed listening on port 45998 (TCP), aborting.`,
		"Redis 7, no port": `
  * monotonic clock: POSIX clock_gettime
! # Configured to not listen anywhere, exiting.`,
		"advice after any words": `
! the moon is full
  try --help`,
		"a warning before any words": `
  warning: cannot read .env
! the license has expired`,
		"help alone": `
! Usage: serve DIR
  Serves the files of a folder.`,
	} {
		for _, stream := range []string{"stderr", "stdout"} {
			var lines []task.Line
			want := ""
			for _, line := range strings.Split(output, "\n") {
				text, isCause := strings.CutPrefix(line, "! ")
				if isCause {
					want = text
				}
				lines = append(lines, task.Line{Stream: stream, Text: []byte(strings.TrimPrefix(text, "  "))})
			}
			if got, _ := task.LastWords(lines); got != want {
				t.Errorf("%s, on %s: %q, want %q", name, stream, got, want)
			}
		}
	}
}
