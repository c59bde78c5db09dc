# shellcheck shell=sh
# prepare.sh NAME creates what a file needs before a release can deploy it. The variables go to the file env.
variables() { printf '%s\n' "$@" >>./env; }
case ${1%@released} in
cli-*) variables IMAGE=busybox:1 PORT=8080 ;;
example-alerts) variables CHAT_URL=http://127.0.0.1:9/chat ;;
example-starter*) sed -i s/NAME/shop/g shop/*.star ;; # as `orch new` does
golden-env_file) touch shop/gone.env ;;
golden-missing) echo A=1 | tee shop/web.env >shop/web.conf ;;
golden-networks)
	echo 'stack("infra", services = [service("a", image = "a:1", replicas = 0,
    networks = [network("backbone", shared = True)])])' >/tmp/infra.star
	orch run -d /tmp/infra.star
	;;
golden-secrets)
	variables API_TOKEN=the-token REDIS_PASSWORD=the-password
	echo license | orch secret create shop_license -
	;;
golden-shop) variables DB_PASSWORD=the-password ;;
golden-storage) variables MEDIA=/srv/movies ;;
example-wordpress | golden-storage_backup | golden-storage_backup_variables)
	mkdir /tmp/target
	orch backup target add offsite /tmp/target --save-key /tmp/key || true # 5521930 has no backups
	;;
golden-traefik_*) variables admin_port=80 old_port=80 mutual_port=80 web_port=80 ;;
golden-variables) variables HOST=shop ;;
esac
