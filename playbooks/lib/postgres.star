"""PostgreSQL with verified backups: one server, or three that survive the loss of a host.

    load("@orch//postgres.star", "postgres")
    db = postgres("db", version = 17, instances = 3, backup = backup("offsite", every = "1h"))
    web = service("web", image = "shop:2", env = {"DATABASE_URL": db.url}, depends_on = [db.ready])
    stack("shop", services = db.services + [web])
"""

load("@orch//database.star", "postgres_check", "postgres_dump")
load("@orch//postgres/archive.star", "with_archive")
load("@orch//postgres/databases.star", "database_query", "declare_databases", "with_databases")
load("@orch//postgres/extensions.star", "extended_image", "extension_names", "shm_size_for")

# A parameter of postgres() hides this builtin.
_backup = backup

_SCRIPTS = "/opt/orch"
_MEMBER_PORT = 8009  # as in postgres/scripts/cluster.py

_READINESS = {
    1: health.cmd(["pg_isready", "-h", "127.0.0.1"], interval = "5s", start_period = "5m"),
    3: health.http("/ready", port = _MEMBER_PORT, interval = "500ms", retries = 2, start_period = "5m"),
}

# The library or Patroni sets these, or the guarantees depend on them.
_RESERVED = [
    "cluster_name",
    "config_file",
    "data_directory",
    "hba_file",
    "listen_addresses",
    "port",
    "unix_socket_directories",
]
_RESERVED_FOR_THREE = [
    "fsync",
    "hot_standby",
    "primary_conninfo",
    "primary_slot_name",
    "synchronous_standby_names",
    "update_process_title",
    "wal_log_hints",
]

# Patroni would replace a lower value with its default.
_MINIMUMS = {
    "max_connections": 25,
    "max_locks_per_transaction": 32,
    "max_prepared_transactions": 0,
    "max_replication_slots": 4,
    "max_wal_senders": 3,
    "max_worker_processes": 2,
}

_LETTERS = "abcdefghijklmnopqrstuvwxyz0123456789_"

def postgres(
        name,
        version,
        instances = 1,
        backup = None,
        database = None,
        user = "postgres",
        settings = {},
        resources = None,
        constraints = [],
        networks = [],
        publish = None,
        password = None,
        image = None,
        replication_secret = None,
        archive = False,
        databases = [],
        extensions = [],
        shm_size = None,
        health = None,
        refresh = None):
    """Returns a PostgreSQL database: one server, or three with automatic failover.

    The result has these attributes:
      .services  the services to pass to stack()
      .url       the URL of the primary, with the superuser, the password and the database
      .databases for each name in databases: its .url, .user, .password, .database, .host and .port
      .ready     a dependency for depends_on: the database has a primary
      .host, .port, .user, .database  the parts of the URL
      .password  the password, as a secret
      .image     the image of the servers, which has psql
      .service   the service of the servers

    The data is in the volume NAME-data-1, and with three instances also in NAME-data-2 and
    NAME-data-3. Those need three nodes, and Docker on the machine that deploys.

    Args:
      name: the name of the service.
      version: the major version of PostgreSQL, 14 or newer. To change it, restore a backup.
      instances: 1, or 3 for a primary and two standbys, which Patroni and etcd manage.
      backup: backup(), or False for no backups. None means the daily backups that every volume
        has: of the files of a single instance, and dumps of three. With backup(), they are dumps. Unless
        it has a job in verify, a verification checks that the dump loads and has the databases.
      database: the database that is created at the first start. None means the user's name.
      user: the superuser that is created at the first start.
      settings: PostgreSQL's settings, such as {"max_connections": 200, "work_mem": "16MB"}.
      resources: resources() for each server.
      constraints: conditions for the nodes that run the servers and etcd.
      networks: the networks on which clients reach it. The default is the stack's.
      publish: a port on which every node forwards to the primary.
      password: the user's password, as a secret(). None generates NAME-password.
      image: an image that is based on the official one, such as "postgres:17.12" or
        "postgres:17-trixie". None means "postgres:VERSION".
      replication_secret: the name of the generated secret with which three instances log in to
        each other. None means NAME-replication. Only change it while the stack is stopped.
      archive: True keeps the WAL in the service NAME-archive, so that the database can be restored
        to any second. It needs backup, whose target and keep it uses.
      databases: the databases of applications, such as ["shop", "wiki"]. Each gets an owner of
        the same name that isn't a superuser, and the generated password NAME-DATABASE-password.
        A superuser's database of that name is handed over. Removing a name drops nothing.
      extensions: extensions such as "pgvector", "postgis" or "pg_trgm". Their packages are added
        to the image, which needs Docker on the machine that deploys. They are created in each of
        databases, or if there are none, in database.
      shm_size: the size of /dev/shm. None means 256Mi. With pgvector, it adds
        maintenance_work_mem to that, and at least 1Gi.
      health: the readiness check of a single server. None means pg_isready. Three instances
        only accept health.http("/ready", port = 8009, ...), to change its timing.
      refresh: refresh(), with which the cluster installs the minor releases of the version by
        itself. It needs backup, and doesn't work with 3 instances or extensions, whose image is built.
    """
    database = user if database == None else database
    _check_arguments(name, version, instances, backup, database, user, password, image)
    _check_health(health, instances)
    _check_refresh(refresh, name, backup, is_built = instances == 3 or bool(extensions))
    settings = _settings(settings, instances)
    password = password or secret(name + "-password", generate = 32)
    image = image or "postgres:%d" % version
    created = extension_names(extensions)
    if extensions:
        image = extended_image(image, extensions, instances)
    elif instances == 3:
        # A new image would replace the tasks of every database, so the scripts aren't in it.
        image = build("postgres/image", args = {"BASE": image})

    # This is the VOLUME of the official image, which has moved in version 18.
    folder = "/var/lib/postgresql" if version >= 18 else "/var/lib/postgresql/data"
    host = name if instances == 1 else "primary." + name
    owned = declare_databases(databases, name, user, host)
    if instances == 1:
        dumps = backup and _dumps(backup, name, image, database, owned, host = None)
        data = volume(name + "-data-1", backup = dumps, replica = False)
    else:
        dumps = backup and _dumps(backup, name, image, database, owned, host = host)
        data = volume(name + "-data-" + task.slot, backup = dumps, replica = True)

    # These are arguments of service(). The servers, etcd and the archive all get the common ones.
    common = dict(
        image = image,
        user = "postgres",
        constraints = constraints,
        # Tasks keep running when a newer library changes the scripts; see engine/clusterapi/draft/scripts.go.
        configs = [config(name + "-scripts", dir = "postgres/scripts", path = _SCRIPTS, on_change = "file")],
        stop_signal = "SIGINT",
        drain = "0s",  # a pool never closes its connections, so waiting would only prolong the outage
    )
    if refresh:  # engines up to 0.2.0 don't know the argument, and may still evaluate this library
        common["refresh"] = refresh
    server = common | dict(
        env = {
            "PGDATA": folder + "/pgdata",  # the same place in the volume for all versions and for both layouts
            "PGDATABASE": database,
            "PGUSER": user,
            "POSTGRES_DB": database,
            "POSTGRES_PASSWORD_FILE": password.path,
            "POSTGRES_USER": user,
        },
        secrets = [password],
        mounts = [mount(data, folder)],
        networks = networks,
        resources = resources,
        shm_size = shm_size or shm_size_for(created, settings),
        stop_grace = "1m",
        health = health or _READINESS[instances],
    )
    server = with_databases(server, owned, created)
    if instances == 1:
        services = _single(name, server, settings, publish)
    else:
        services = _three(name, common, server, settings, publish, folder, replication_secret or name + "-replication")
    services = with_archive(services, archive, backup, host, folder, common)
    return struct(
        services = services,
        service = services[0],
        url = "postgres://%s:%s@%s:5432/%s" % (_escape(user), password.url_value, host, _escape(database)),
        databases = owned,
        ready = ready(services[0]) if instances == 1 else ready(services[0], role = "primary"),
        host = host,
        port = 5432,
        user = user,
        database = database,
        password = password,
        image = image,
    )

def _single(name, server, settings, publish):
    return [service(
        name,
        entrypoint = ["sh", _SCRIPTS + "/single.sh"] + [w for k, v in settings.items() for w in ("-c", k + "=" + v)],
        ports = [port(5432, publish = publish)],
        # This check only reports warnings, so not even a server that is very slow may fail it.
        liveness = health.cmd(["sh", _SCRIPTS + "/check.sh", "STACK/" + name], timeout = "1m", retries = 1000),
        at_most_one = True,
        **server
    )]

def _three(name, common, server, settings, publish, folder, secret_name):
    """Returns the service of the three members, and the service of their etcd."""
    etcd_network = network(name + "-etcd", internal = True)

    # A standby can't be promoted while it looks up its former primary, so that must not take long.
    env = {"ORCH_PG_SERVICE": name, "ORCH_PG_SLOT": task.slot, "ORCH_PG_STACK": task.stack, "RES_OPTIONS": "timeout:1"}
    one_per_node = dict(replicas = 3, max_per_node = 1, update = rollout(min_available = 2, monitor = "5s"))
    etcd = service(
        name + "-etcd",
        entrypoint = ["python3", "-B", _SCRIPTS + "/start_etcd.py"],
        env = env | {"ORCH_PG_ETCD_DATA": folder + "/etcd"},
        networks = [etcd_network],
        mounts = [mount(volume(name + "-etcd-" + task.slot, replica = True), folder)],  # at the image's VOLUME
        health = health.http("/health", port = 2379, interval = "2s", start_period = "2m"),
        **(common | one_per_node)
    )
    replication_password = secret(
        secret_name,
        generate = 32,
        rotate = "the members of the database log in to each other with it, so all must get a new one at once: " +
                 "stop the stack, give postgres() a new name in replication_secret, and deploy it",
    )
    overrides = dict(
        env = server["env"] | env | {
            "ORCH_PG_ETCD": etcd.host,
            "ORCH_PG_PASSWORD_FILE": replication_password.path,
            "ORCH_PG_SETTINGS": json.encode(settings),
            "PATRONICTL_CONFIG_FILE": "/tmp/patroni.yml",
        },
        secrets = server["secrets"] + [replication_password],
        networks = (server["networks"] or [network("default")]) + [etcd_network],
    )
    is_primary = health.http("/primary", port = _MEMBER_PORT, interval = "1s", retries = 2)
    members = service(
        name,
        entrypoint = ["python3", "-B", _SCRIPTS + "/member.py"],
        init = True,
        depends_on = [started(etcd)],  # so the two are never updated at once, and etcd stops last
        ports = [port(5432, publish = publish, role = "primary") if publish else 5432],
        liveness = health.http("/alive", port = _MEMBER_PORT, interval = "5s", start_period = "1m"),
        roles = {"primary": role(is_primary, single = True)},
        **(server | one_per_node | overrides)
    )
    return [members, etcd]

def _dumps(given, name, image, database, owned, host):
    """Returns a backup that takes dumps. With a host, they come from there, as the task may be a stale standby."""
    dumps = postgres_dump()
    query = database_query(owned)
    return _backup(
        given.target,
        every = given.every,
        keep = given.keep,
        consistency = dump(postgres_dump(host = host).command, restore = dumps.restore),
        before = given.before,
        after = given.after,
        timeout = given.timeout,
        verify = given.verify or postgres_check(image, query, database = database, name = name + "-check"),
        verify_every = given.verify_every,
    )

def _check_arguments(name, version, instances, backup, database, user, password, image):
    if type(name) != "string":
        fail("postgres: name must be a string, not %r" % (name,))
    if type(version) != "int" or version < 14:
        fail("postgres: version must be a major version from 14 on, such as 17, not %r; " % (version,) +
             'for an exact release, add image = "postgres:17.12"')
    if type(instances) != "int" or instances not in (1, 3):
        fail("postgres: instances must be 1 or 3, not %r" % (instances,))
    if backup not in (None, False) and type(backup) != "backup":
        fail('postgres: backup must be a value such as backup("offsite"), not %r' % (backup,))
    if backup and (backup.consistency != "pause" or backup.service or backup.max_pause != "30s"):
        fail("postgres: its backups are always dumps, so leave out consistency, max_pause and service")
    if password != None and type(password) != "secret":
        fail('postgres: password must be a secret, such as secret("db-password", from_env = "DB_PASSWORD")')
    if image != None and instances == 3 and type(image) != "string":
        fail("postgres: with 3 instances, image must be the name of an image, because another one is built on it")
    if instances == 3 and "timescale/timescaledb-ha" in (image or ""):
        fail("postgres: %s has no etcd, and its user can't install one, so it only works with instances = 1" % image)
    for what, text in [("user", user), ("database", database)]:
        if type(text) != "string" or not text or len(text) > 63:
            fail("postgres: %s must be a name of 1 to 63 bytes, not %r" % (what, text))

        # initdb refuses most of these, and psql would take the others for options.
        if text[0] == "-" or min(text.elem_ords()) < 32 or any([c in text for c in "\"'$=\\".elems()]):
            fail("postgres: %s %r can't start with - or contain quotes, $, =, \\ or control characters" % (what, text))
    if user == "orch_patroni" or user.startswith("pg_") or database in ("template0", "template1"):
        fail("postgres: user %r with database %r has a reserved name: choose another one" % (user, database))

def _check_health(check, instances):
    if check == None:
        return
    if type(check) != "health":
        fail("postgres: health must be a check such as health.cmd(), not %r" % (check,))
    if instances == 3 and (getattr(check, "path", None), getattr(check, "port", None)) != ("/ready", _MEMBER_PORT):
        fail("postgres: updates of 3 instances rely on their check, so health can only change its timing: " +
             'write health.http("/ready", port = %d, ...)' % _MEMBER_PORT)

def _check_refresh(policy, name, backup, is_built):
    if policy == None:
        return
    if type(policy) != "refresh":
        fail('postgres: refresh must be a value such as refresh("Sun 03:00-05:00"), not %r' % (policy,))
    if is_built:
        fail("postgres: with 3 instances or extensions, the image is built where you deploy, so the cluster can't " +
             "refresh it: leave refresh out, and deploy with --refresh %s from time to time" % name)
    if not backup:
        fail('postgres: a refresh takes a backup first, so it needs a place for that: add backup = backup("offsite")')

def _settings(given, instances):
    """Returns the settings as PostgreSQL reads them, sorted so that their order restarts nothing."""
    if type(given) != "dict":
        fail('postgres: settings must be a dict, such as {"max_connections": 200}')
    settings = {}
    for key, value in given.items():
        if type(key) != "string" or not key or key.lower().strip(_LETTERS + "."):
            fail("postgres: %r is not the name of a setting" % (key,))
        key = key.lower()
        if value == None:
            continue
        if key in _RESERVED or (instances == 3 and key in _RESERVED_FOR_THREE):
            fail("postgres: the library manages the setting %s: leave it out" % key)
        if type(value) not in ("string", "int", "float", "bool") or "\n" in str(value):
            fail("postgres: the setting %s must be a number, a bool or one line of text, not %r" % (key, value))
        text = str(value)
        if type(value) == "bool":
            text = "on" if value else "off"
        if instances == 3:
            _check_replicated(key, text)
        settings[key] = text
    return dict(sorted(settings.items()))

def _check_replicated(key, text):
    allowed = {"synchronous_commit": ["on", "remote_apply"], "wal_level": ["replica", "logical"]}.get(key)
    if allowed and text not in allowed:
        fail("postgres: with 3 instances, the setting %s must be %s" % (key, " or ".join(allowed)))
    if key in _MINIMUMS and not (text.isdigit() and int(text) >= _MINIMUMS[key]):
        fail("postgres: with 3 instances, the setting %s must be a number from %d on" % (key, _MINIMUMS[key]))

def _escape(text):
    """Returns text percent-encoded for a URL."""
    plain = list((_LETTERS + _LETTERS.upper() + "-.").elem_ords())
    return "".join([chr(b) if b in plain else "%" + ("0%X" % b)[-2:] for b in text.elem_ords()])
