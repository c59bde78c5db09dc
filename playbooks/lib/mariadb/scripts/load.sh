# shellcheck shell=sh
# Loads a dump into a new server, and stops at the first error. The next start sets the passwords again.
set -e
mariadb -e 'SET GLOBAL max_allowed_packet = 1 << 30, event_scheduler = OFF, max_statement_time = 0' </dev/null
said=$(mariadb --binary-mode --max-allowed-packet=1G --skip-column-names --skip-print-query-on-error)
case $said in *'all is loaded') ;; *) echo 'the dump is incomplete' >&2; exit 1 ;; esac
