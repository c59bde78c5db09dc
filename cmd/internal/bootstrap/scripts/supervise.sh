#!/bin/sh
### BEGIN INIT INFO
# Provides:          orch
# Required-Start:    $remote_fs $network
# Required-Stop:     $remote_fs $network
# Should-Start:      docker
# Default-Start:     2 3 4 5
# Default-Stop:      0 1 6
# Short-Description: orch: runs services from playbooks
### END INIT INFO
# Written by orch bootstrap on hosts without systemd: keeps orch running.
# Tasks keep running when it is stopped.
BIN=@BIN@
DIR=@DIR@
LOG=$DIR/orch.log
PID=$DIR/supervisor.pid
MOST=10485760 # bytes of log before it is rotated
PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
export PATH
unset HOME # init sets it to /, and sudo may keep the caller's; orch looks up root's

pid() {
	p=$(cat "$PID" 2>/dev/null) && [ -n "$p" ] && kill -0 "$p" 2>/dev/null &&
		tr '\0' ' ' <"/proc/$p/cmdline" 2>/dev/null | grep -q "orch-supervise run" && echo "$p"
}

rotate() {
	[ "$(wc -c <"$LOG" 2>/dev/null || echo 0)" -gt "$MOST" ] || return 0
	cp "$LOG" "$LOG.1" && : >"$LOG"
}

# Sleeps in a subshell. If that is ended, its sleep must not stay behind.
nap() {
	trap 'kill -KILL $! 2>/dev/null; wait; exit' TERM
	sleep "$1" &
	wait $!
}

end() {
	trap - TERM INT
	if [ -n "$child" ] && kill "$child" 2>/dev/null; then
		(nap 25 && kill -KILL "$child") 2>/dev/null & # an orch that hangs must not prevent a restart
		deadline=$!
		wait "$child"
		kill "$deadline" 2>/dev/null
	fi
	[ -n "$pausing" ] && kill "$pausing" 2>/dev/null
	kill "$watch" 2>/dev/null && wait "$watch"
	rm -f "$PID"
	exit 0
}

run() {
	echo $$ >"$PID"
	child='' watch='' pausing=''
	trap end TERM INT
	(while nap 60; do rotate; done) &
	watch=$!
	pause=1
	while :; do
		started=$(date +%s)
		"$BIN" agent --dir "$DIR" >>"$LOG" 2>&1 &
		child=$!
		wait "$child"
		code=$?
		child=
		[ $(($(date +%s) - started)) -gt 60 ] && pause=1
		echo "$(date): orch ended with exit code $code; restarting it in $pause s" >>"$LOG"
		sleep $pause &
		pausing=$!
		wait "$pausing"
		pausing=
		pause=$((pause * 2))
		[ $pause -gt 30 ] && pause=30
	done
}

start() {
	[ -n "$(pid)" ] && return 0
	mkdir -p "$DIR" && chmod 700 "$DIR"
	if command -v setsid >/dev/null 2>&1; then
		setsid /bin/sh "$BIN-supervise" run </dev/null >/dev/null 2>&1 &
	else
		nohup /bin/sh "$BIN-supervise" run </dev/null >/dev/null 2>&1 &
	fi
	i=0
	while [ -z "$(pid)" ]; do
		i=$((i + 1))
		if [ $i -gt 100 ]; then
			echo "orch's supervisor does not start" >&2
			return 1
		fi
		sleep 0.1 2>/dev/null || sleep 1
	done
}

stop() {
	p=$(pid)
	[ -z "$p" ] && return 0
	kill "$p"
	i=0
	while kill -0 "$p" 2>/dev/null; do
		i=$((i + 1))
		if [ $i -gt 300 ]; then
			echo "orch does not end (supervisor $p)" >&2
			return 1
		fi
		sleep 0.1 2>/dev/null || sleep 1
	done
}

case $1 in
run) run ;;
start) start ;;
stop) stop ;;
restart | force-reload) stop && start ;;
status) [ -n "$(pid)" ] ;;
*)
	echo "usage: $0 start|stop|restart|status" >&2
	exit 2
	;;
esac
