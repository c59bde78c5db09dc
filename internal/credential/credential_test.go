package credential_test

import (
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/internal/credential"
)

func TestFindsPasswordsInTheUsualFormats(t *testing.T) {
	for file, text := range map[string]string{
		"app.env":            "# ours\nlower=1\nexport DB_PASSWORD=tiger # old\n",
		"database.yml":       "production:\n  password: tiger\n",
		"block.yml":          "client_secret: >-\n  tiger\n",
		"list.yml":           "env:\n  - name: DB_PASSWORD\n    value: tiger\n",
		"flow.yml":           "db: {user: app, password: tiger}\n",
		"config.json":        `{"db":{"user":"app","dbPassword":"tiger"}}`,
		"appsettings.json":   `{"Default": "Server=db;User Id=sa;Password=tiger;"}`,
		"grafana.ini":        "[security]\nadmin_password = tiger\n",
		"telegraf.toml":      "[[outputs.influxdb_v2]]\n  token = \"tiger\"\n",
		"app.properties":     "spring.datasource.password=tiger\n",
		"application.yml":    "password: ${DB_PASSWORD:tiger}\n",
		".npmrc":             "//registry.test/:_authToken=tiger\n",
		"aws":                "[default]\naws_secret_access_key = tiger\n",
		"rclone.conf":        "[remote]\npass = tiger\n",
		"wp-config.php":      "<?php\ndefine( 'DB_PASSWORD', 'tiger' );\n",
		"config.php":         "<?php\n$CONFIG = array('dbpassword' => 'tiger');\n",
		"config.inc.php":     "$cfg['Servers'][1]['password'] = 'tiger';\n",
		"settings.py":        "SECRET_KEY = 'tiger'\n",
		"defaults.py":        "x = os.environ.get('DB_PASSWORD', 'tiger')\n",
		"settings.xml":       "<server><password>tiger</password></server>",
		"tomcat-users.xml":   `<user username="app" password="tiger"/>`,
		"web.config":         `<add key="ApiKey" value="tiger"/>`,
		"redis.conf":         "port 6379\nrequirepass tiger\n",
		"users.acl":          "user app on >tiger ~* +@all\n",
		"login":              "machine git.test login app password tiger\n",
		"pg":                 "db:5432:shop:app:tiger\n",
		"postgres.sql":       "CREATE USER app WITH PASSWORD 'tiger';\n",
		"mysql.sql":          "CREATE USER app IDENTIFIED BY 'tiger';\n",
		"haproxy.cfg":        "  stats auth admin:tiger\n",
		"nginx.conf":         `proxy_set_header Authorization "Bearer tiger";`,
		"start.sh":           "exec app --password tiger --verbose\n",
		"sentinel.conf":      "sentinel auth-pass main tiger\n",
		"ping.sh":            "curl -fs -u admin:tiger http://app/\n",
		"flush.sh":           "redis-cli -h cache -a tiger flushall\n",
		"dump.sh":            "mysqldump -u root -ptiger shop\n",
		"url.conf":           "broker amqp://app:ti%67er@mq:5672/\n",
		"dsn.yml":            "dsn: app:tiger@tcp(db:3306)/shop\n",
		"alertmanager.yml":   "api_url: https://hooks.slack.com/services/T0/B0/tiger\n",
		"commented-out.conf": "# password = tiger\n",
	} {
		assert.Contains(t, credential.Find(file, text), "tiger", file)
		fromWindows := "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")
		assert.Contains(t, credential.Find(file, fromWindows), "tiger", file)
		inUTF16 := "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
		assert.Contains(t, credential.Find(file, inUTF16), "tiger", file)
	}
}

func TestFindsWholeValues(t *testing.T) {
	token := "ghp_" + strings.Repeat("a1", 18)
	hash := "$2y$05$" + strings.Repeat("a", 53)
	for text, want := range map[string]string{
		"password: two words; more":        "two words; more",
		`"password": "a\"b\u00f6"`:         `a"bö`,
		"redis://:p@ss@cache/0":            "p@ss",
		"postgres://app:a/b+c=@db/shop":    "a/b+c=",
		`{"auth": "YXBwOnRpZ2VyMTIzNA=="}`: "YXBwOnRpZ2VyMTIzNA==",
		`{"auth": "dXNlcjpwYXNz"}`:         "dXNlcjpwYXNz",
		"github: " + token:                 token,
		"admin " + hash:                    hash,
	} {
		assert.Contains(t, credential.Find("", text), want)
	}
}

func TestOrdinaryFilesHaveNoCredentials(t *testing.T) {
	for file, text := range map[string]string{
		"nginx.conf":         "server_tokens off;\nproxy_pass http://app:80/a@b;\nssl_certificate_key /etc/a.key;\n",
		"postgresql.conf":    "password_encryption = scram-sha-256\n",
		"pg_hba.conf":        "host all all all password\nlocal all all trust\n",
		"nsswitch.conf":      "passwd: files systemd\n",
		"prometheus.yml":     "basic_auth:\n  password_file: /run/secrets/pw\nkey: instance\n",
		"configuration.yaml": "password: !secret mqtt\ntoken: ${TOKEN:?missing}\nsecret: \"\"\npass:\n  a: b\n",
		"app.tmpl":           "password = \"{{ .password }}\"\nurl = pg://app:{{.pw}}@db\n",
		"filled.conf":        "password ${orch:secret:password}\npg://app:${orch:secret:db-password:url}@db\n",
		"start.sh":           "# The password is in a file.\nPASSWORD=$(cat pw)\napp --token=$TOKEN\n",
		"dump.sh":            "mysqldump -p\"$PW\" --port 3306\nmysql -p shop\ncurl -u \"admin:$PW\" app\n",
		"login.js":           "const password = form.password; send(['password', 'user'], {credentials: 'include'})",
		"index.html":         `<label for="password">Password</label><input type="password" name="password">`,
		"secrets.enc.yaml":   "password: ENC[AES256_GCM,data:Ab12Cd34Ef56Gh78,type:str]\n",
		"peer.conf":          "PublicKey = Ab12Cd34Ef56Gh78=\n",
	} {
		assert.Empty(t, credential.Find(file, text), file)
		assert.False(t, credential.IsStore(file, text), file)
	}
}

func TestStoresAreKnownByTheirNames(t *testing.T) {
	for _, file := range []string{
		"conf/secrets.yaml", "secrets.prod.json", ".git-credentials", "db_password.txt", "/etc/nginx/.htpasswd",
		"secrets/db", ".pgpass", "/etc/postfix/sasl_passwd",
	} {
		assert.True(t, credential.IsStore(file, "tiger"), file)
	}
}

// Viewers are refused the playbook of a stack with a private config, so the library must not bring one.
func TestTheScriptsOfTheLibraryHaveNoCredentials(t *testing.T) {
	library := os.DirFS("../../playbooks/lib")
	scripts := 0
	assert.NoError(t, fs.WalkDir(library, ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.Contains(file, "/scripts/") {
			return err
		}
		scripts++
		text, err := fs.ReadFile(library, file)
		assert.Empty(t, credential.Find(file, string(text)), file)
		assert.False(t, credential.IsStore(file, string(text)), file)
		return err
	}))
	assert.NotZero(t, scripts)
}

func TestAVeryLongTokenIsFound(t *testing.T) {
	text := `{"region": "eu", "sessionToken": "` + strings.Repeat("aB3/", 500) + `"}`
	assert.NotEmpty(t, credential.Find("app.json", text))
}
