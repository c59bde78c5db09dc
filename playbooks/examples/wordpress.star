"""WordPress with MariaDB, uploads, cron, HTTPS and backups.

Add a backup target named offsite first. Open the site right away: whoever does so first sets it up.

    orch deploy playbooks/examples/wordpress.star --set domain=blog.example.com
"""

load("@orch//mariadb.star", "mariadb")

PHP = "upload_max_filesize = 64M\npost_max_size = 64M\n"

domain = param("domain", default = "blog.localhost", doc = "hostname of the site")
target = param("backups", default = "offsite", doc = "from `orch backup target add`; empty for the daily default")
hourly = backup(target, every = "1h") if target else None

db = mariadb("db", version = "11.8", user = "wordpress", backup = hourly)

# Uploads, plugins, themes and WordPress itself, which installs its own updates. The image only fills an empty
# volume, so a new tag updates PHP and Apache, but not WordPress: do that under Dashboard > Updates.
files = volume("files", shared = True, backup = backup(target, every = "1h", consistency = "live") if target else None)

# With near, the files stay on the database's server. Otherwise the site would go down with either of two servers.
site = dict(image = "wordpress:7", near = db.service, mounts = [mount(files, "/var/www/html")], env = {
    "WORDPRESS_DB_HOST": db.host,
    "WORDPRESS_DB_NAME": db.database,
    "WORDPRESS_DB_USER": db.user,
    "WORDPRESS_DB_PASSWORD": db.password,
    "WORDPRESS_CONFIG_EXTRA": "define('DISABLE_WP_CRON', true);",
})
limits = config("php", path = "/usr/local/etc/php/conf.d/uploads.ini", content = PHP)
https = route(domain, tls = "internal" if domain.endswith(".localhost") else "acme")
up = health.http("/wp-login.php", port = 80, status = range(200, 400), timeout = "10s")

web = service(
    "web",
    ports = [80],
    routes = [https],
    health = up,
    configs = [limits],
    depends_on = [db.ready],
    **site
)
cron = job("cron", command = ["php", "wp-cron.php"], user = "www-data", schedule = "*/5 * * * *", **site)

stack("blog", services = db.services + [web], jobs = [cron])
