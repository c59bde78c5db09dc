# shellcheck shell=sh disable=SC2119,SC2120
# What start.sh and reload.sh share. If also-accepted lists passwords for a user, only those count, because the agent
# can't change that file and the secret's own at the same moment.
listed_passwords=$(cat "${0%/*}/also-accepted")

# hex OPTIONS... prints what od reads. A pipeline would hide its failure, and give a user an empty password.
hex() {
	bytes=$(od -An -v -tx1 "$@") || return
	printf %s "$bytes" | tr -d ' \n'
}

# set_passwords USER FILE prints the statement that replaces all passwords of a user. It needs `set -e`.
set_passwords() {
	values=$(printf '%s\n' "$listed_passwords" | while read -r listed_file value; do
		[ "$listed_file" != "$2" ] || printf %s "${value:+$value }"
	done)
	if [ -z "$values" ]; then
		password=$(cat "$2")
		values=$(printf %s "$password" | hex)
	fi
	printf %s "EXECUTE IMMEDIATE CONCAT('ALTER USER \`$1\`@\`%\`'"
	keyword='IDENTIFIED VIA'
	for value in ${values:-''}; do
		printf %s ", ' $keyword mysql_native_password USING ', QUOTE(PASSWORD(x'$value'))"
		keyword=OR
	done
	printf %s ", ' ACCOUNT UNLOCK'); "
}
