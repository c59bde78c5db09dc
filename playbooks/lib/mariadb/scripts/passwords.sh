# shellcheck shell=sh disable=SC2119,SC2120
# What start.sh and health.sh share. A user can log in with its own password, and with those in other_passwords.
other_passwords=$(cat "${0%/*}/also-accepted")

# hex OPTIONS... prints what od reads. A pipeline would hide its failure, and give a user an empty password.
hex() {
	bytes=$(od -An -v -tx1 "$@") || return
	printf %s "$bytes" | tr -d ' \n'
}

# set_passwords USER FILE prints the statement that replaces all passwords of a user. It needs `set -e`.
set_passwords() {
	password=$(cat "$2")
	password_hex=$(printf %s "$password" | hex)
	printf %s "EXECUTE IMMEDIATE CONCAT('ALTER USER \`$1\`@\`%\` IDENTIFIED VIA mysql_native_password USING '," \
		" QUOTE(PASSWORD(x'$password_hex'))"
	printf '%s\n' "$other_passwords" | while read -r other_file other_hex; do
		if [ "$other_file" = "$2" ] && [ -n "$other_hex" ]; then
			printf %s ", ' OR mysql_native_password USING ', QUOTE(PASSWORD(x'$other_hex'))"
		fi
	done
	printf %s ", ' ACCOUNT UNLOCK'); "
}
