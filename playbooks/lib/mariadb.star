"""MariaDB with a generated password, a health check and verified backups.

    load("@orch//mariadb.star", "mariadb")
    db = mariadb("db", version = "11.8", backup = backup("offsite", every = "1h"))
    web = service("web", image = "shop:2", env = {"DATABASE_URL": db.url}, depends_on = [db.ready])
    stack("shop", services = db.services + [web])
"""

# A parameter of mariadb() hides this builtin.
_backup = backup

_SCRIPTS = "/opt/orch"
_LETTERS = "abcdefghijklmnopqrstuvwxyz0123456789_"
_RESERVED_SETTINGS = ["bind_address", "datadir", "init_file", "port", "skip_grant_tables", "skip_networking", "socket"]
_RESERVED_NAMES = ["healthcheck", "information_schema", "mysql", "performance_schema", "public", "root", "sys"]

def mariadb(
        name,
        version,
        backup = None,
        database = None,
        user = "app",
        databases = [],
        settings = {},
        check_query = "SELECT 1",
        resources = None,
        constraints = [],
        networks = [],
        publish = None,
        password = None,
        image = None,
        refresh = None):
    """Returns a MariaDB database on one server. Its data is in the volume NAME-data.

    The result has these attributes:
      .services   the services to pass to stack()
      .url        the URL, with the user, the password and the database
      .ready      a dependency for depends_on: the user can log in
      .host, .port, .user, .database  the parts of the URL
      .password   the password, as a secret
      .databases  for each name in databases, its .url, .password and the other parts
      .image      the image of the server, which has the client
      .service    the service of the server

    Args:
      name: the name of the service.
      version: the release series, such as "11.8", from "10.6" on. To change it, restore a backup.
      backup: backup() for dumps of all databases and users, or False for no backups. None means
        the daily backups of its files that every volume has.
      database: the database. None means the user's name.
      user: the user, who has all rights in that database and none elsewhere.
      databases: the names of further databases. Each has a user of its name, and the generated
        password NAME-DATABASE-password.
      settings: MariaDB's settings, such as {"max_connections": 200}.
      check_query: the query that verifies a restored backup, unless backup has a job in verify.
        Its first value must not be NULL, 0 or empty, as with "SELECT count(*) FROM orders".
      resources: resources() for the server.
      constraints: conditions for the node that runs the server.
      networks: the networks on which clients reach it. The default is the stack's.
      publish: a port on which every node forwards to the server.
      password: the user's password, as a secret(). None generates NAME-password.
      image: an image that is based on the official one. None means "mariadb:VERSION".
      refresh: refresh(), with which the cluster installs the minor releases of the series by
        itself. It needs backup.
    """
    database = user if database == None else database
    _check_arguments(name, version, backup, password, check_query)
    _check_names(user, database, databases)
    _check_refresh(refresh, backup)
    main = _login(name, user, database, password or secret(name + "-password", generate = 32))
    others = {
        other: _login(name, other, other, secret("%s-%s-password" % (name, other.replace("_", "-")), generate = 32))
        for other in sorted(databases)
    }
    logins = [main] + others.values()
    lines = ["%s %s %s" % (l["user"], l["database"], l["password"].path) for l in logins]
    image = image or "mariadb:" + version
    options = _options(settings)
    common = dict(
        image = image,
        user = "mysql",
        configs = [config(name + "-scripts", dir = "mariadb/scripts", path = _SCRIPTS, on_change = "file")],
    )
    check = _script("verify") + [database, check_query] + options
    data = volume(name + "-data", backup = backup and _dumps(backup, name, check, common))

    # Engines up to 0.2.0 don't know this argument, and may still evaluate this library.
    policy = {"refresh": refresh} if refresh else {}
    server = service(
        name,
        command = _script("start") + options,  # not an entrypoint, which `orch console` would keep
        env = {
            "MARIADB_DATABASE": database,
            "MARIADB_PASSWORD_FILE": main["password"].path,
            "MARIADB_USER": user,
            "ORCH_MARIADB_LOGINS": "\n".join(lines),
        },
        secrets = [l["password"] for l in logins],
        mounts = [mount(data, "/var/lib/mysql")],
        ports = [port(3306, publish = publish)],
        health = health.cmd(_script("health"), interval = "5s", timeout = "10s", start_period = "5m"),
        networks = networks,
        constraints = constraints,
        resources = resources,
        at_most_one = True,
        drain = "0s",  # a pool never closes its connections, so waiting would only prolong the outage
        stop_grace = "1m",
        **(common | policy)
    )
    return struct(
        services = [server],
        service = server,
        ready = ready(server),
        image = image,
        databases = {other: struct(**login) for other, login in others.items()},
        **main
    )

def _script(name):
    return ["sh", "%s/%s.sh" % (_SCRIPTS, name)]

def _login(host, user, database, password):
    url = "mysql://%s:%s@%s:3306/%s" % (user, password.url_value, host, database)
    return dict(url = url, host = host, port = 3306, user = user, database = database, password = password)

def _dumps(given, name, check, common):
    return _backup(
        given.target,
        every = given.every,
        keep = given.keep,
        consistency = dump(_script("dump"), restore = _script("load")),
        before = given.before,
        after = given.after,
        timeout = given.timeout,
        verify = given.verify or job(name + "-check", entrypoint = check, on_demand = True, timeout = "1h", **common),
        verify_every = given.verify_every,
    )

def _check_arguments(name, version, backup, password, check_query):
    for what, text in [("name", name), ("check_query", check_query)]:
        if type(text) != "string" or not text:
            fail("mariadb: %s must be a string that isn't empty, not %r" % (what, text))
    parts = version.split(".") if type(version) == "string" else []
    if len(parts) != 2 or not all([p.isdigit() for p in parts]) or [int(p, 10) for p in parts] < [10, 6]:
        fail('mariadb: version must be a series from "10.6" on, in quotes, such as "11.8", not %r; ' % (version,) +
             'for an exact release, add image = "mariadb:11.8.10"')
    if backup not in (None, False) and type(backup) != "backup":
        fail('mariadb: backup must be a value such as backup("offsite"), not %r' % (backup,))
    if backup and (backup.consistency != "pause" or backup.service or backup.max_pause != "30s"):
        fail("mariadb: its backups are always dumps, so leave out consistency, max_pause and service")
    if password != None and type(password) != "secret":
        fail('mariadb: password must be a secret, such as secret("db-password", from_env = "DB_PASSWORD")')

def _check_refresh(policy, backup):
    if policy != None and type(policy) != "refresh":
        fail('mariadb: refresh must be a value such as refresh("Sun 03:00-05:00"), not %r' % (policy,))
    if policy and not backup:
        fail('mariadb: a refresh takes a backup first, so it needs a place for that: add backup = backup("offsite")')

def _check_names(user, database, databases):
    if type(databases) != "list":
        fail('mariadb: databases must be a list, such as ["shop", "wiki"]')
    for text in [user, database] + databases:
        if type(text) != "string" or not (0 < len(text) and len(text) <= 32) or text.strip(_LETTERS):
            fail("mariadb: %r must be a name of 1 to 32 lowercase letters, digits and underscores" % (text,))
        if text in _RESERVED_NAMES:
            fail("mariadb: the name %r is reserved: choose another one" % text)
    for i, text in enumerate(databases):
        if text in [user, database] + databases[:i]:
            fail("mariadb: %r is already a user or a database, so leave it out of databases" % text)

def _options(given):
    """Returns the settings as options, sorted so that their order restarts nothing."""
    if type(given) != "dict":
        fail('mariadb: settings must be a dict, such as {"max_connections": 200}')
    options = []
    for key, value in given.items():
        if type(key) != "string" or not key or key.lower().strip(_LETTERS + "-"):
            fail("mariadb: %r is not the name of a setting" % (key,))
        key = key.lower().replace("-", "_")
        if key in _RESERVED_SETTINGS:
            fail("mariadb: the library manages the setting %s: leave it out" % key)
        if value == None:
            continue
        if type(value) not in ("string", "int", "float", "bool") or "\n" in str(value):
            fail("mariadb: the setting %s must be a number, a bool or one line of text, not %r" % (key, value))
        options.append("--%s=%s" % (key, int(value) if type(value) == "bool" else value))
    return sorted(options)
