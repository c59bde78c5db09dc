"""Point-in-time recovery for postgres(). The layout of the archive is in scripts/archive/common.sh."""

_SCRIPTS = "/opt/orch/archive"

# The cluster's state records a backup about a minute after it ends, and all that must fit into five minutes.
_EVERY = "2m"

# The archive has no replication slot, so this is how much WAL it can miss without a gap.
_WAL_KEEP_SIZE = "1GB"

def with_archive(services, archive, dumps, host, folder, common):
    """Returns a database's services, and its archive if it has one. The servers come first.

    dumps is the backup of the servers, host is the primary's name, folder is where the image expects its volume, and
    common has the arguments that all services of the database share.
    """
    if type(archive) != "bool":
        fail("postgres: archive must be True or False, not %r" % (archive,))
    if not archive:
        return services
    servers = services[0]
    settings = _settings(servers)
    _check_arguments(servers, dumps, settings)
    defaults = {} if "wal_keep_size" in settings else {"wal_keep_size": _WAL_KEEP_SIZE}
    if _is_single(servers):
        options = [word for key, value in defaults.items() for word in ("-c", key + "=" + value)]
        servers = servers.with_(entrypoint = ["sh", _SCRIPTS + "/supervise.sh"] + servers.entrypoint + options)
    else:
        servers = servers.with_(env = servers.env | {"ORCH_PG_SETTINGS": json.encode(settings | defaults)})
    return [servers] + services[1:] + [_archive(servers, settings, dumps, host, folder, common)]

def _archive(servers, settings, dumps, host, folder, common):
    name = servers.name + "-archive"
    env = {
        "ORCH_PG_ARCHIVE": folder,
        "ORCH_PG_ARCHIVE_ID": task.stack + "/" + name,
        "ORCH_PG_OPTIONS": "\n".join(["--%s=%s" % pair for pair in settings.items()]),
    }
    check = job(
        name + "-check",
        image = common["image"],
        user = common["user"],
        configs = common["configs"],
        entrypoint = ["sh", _SCRIPTS + "/pitr.sh", "verify"],
        env = env,
        init = True,
        on_demand = True,
        timeout = dumps.timeout,
    )
    copies = backup(
        dumps.target,
        every = _EVERY,
        keep = dumps.keep,
        consistency = "live",
        before = ["sh", _SCRIPTS + "/settle.sh"],
        timeout = dumps.timeout,
        verify = check,
        verify_every = dumps.verify_every,
    )
    command = config(
        name + "-command",
        content = '#!/bin/sh\nexec sh %s/pitr.sh "$@"\n' % _SCRIPTS,
        path = "/usr/local/bin/pitr",
        mode = 0o555,
    )
    is_single = _is_single(servers)
    password = servers.env["POSTGRES_PASSWORD_FILE"]
    login = password if is_single else servers.env["ORCH_PG_PASSWORD_FILE"]
    return service(
        name,
        command = ["sh", _SCRIPTS + "/receive.sh"],  # not an entrypoint, which `orch console` would keep
        init = True,
        env = env | {
            "ORCH_PG_HOST": host,
            "ORCH_PG_LOGIN": servers.env["PGUSER"] if is_single else "orch_patroni",
            "ORCH_PG_MEMBERS": "" if is_single else servers.name,
            "ORCH_PG_PASSWORD_FILE": login,
            "PGDATABASE": servers.env["PGDATABASE"],
            "PGUSER": servers.env["PGUSER"],
            "POSTGRES_PASSWORD_FILE": password,
        },
        secrets = [s for s in servers.secrets if s.path in (password, login)],
        mounts = [mount(volume(name, backup = copies), folder)],
        networks = servers.networks if is_single else servers.networks[:-1],  # the last one is etcd's
        ports = [5432],  # of the copy
        health = health.cmd(["sh", _SCRIPTS + "/check.sh"], interval = "5s", timeout = "20s"),
        alerts = [alert("stopped", when = archive_stopped, after = "30s", every = "30s")],
        update = rollout(monitor = "5s"),
        at_most_one = True,
        **(common | {"configs": common["configs"] + [command]})
    )

def archive_stopped(r):
    """The alert for an archive that was scaled to 0, which orch would take for intended. Releases store this name."""
    if r.replicas == 0:
        return "the database isn't being archived, because its archive is scaled to 0; scale it back to 1"
    return None

def _is_single(servers):
    return "ORCH_PG_SETTINGS" not in servers.env

def _settings(servers):
    """Returns PostgreSQL's settings. Three instances have them in a variable, and one as options "-c KEY=VALUE"."""
    if not _is_single(servers):
        return json.decode(servers.env["ORCH_PG_SETTINGS"])
    words = servers.entrypoint
    return dict([word.split("=", 1) for flag, word in zip(words, words[1:]) if flag == "-c"])

def _check_arguments(servers, dumps, settings):
    if not dumps:
        fail('postgres: archive needs a place for its backups: add backup = backup("offsite")')
    if type(servers.image) == "string" and "alpine" in servers.image:
        fail("postgres: archive needs GNU coreutils, so use an image that is based on Debian instead of Alpine")
    if settings.get("wal_level", "").lower() == "minimal":
        fail("postgres: with archive, the setting wal_level must be replica or logical")
    senders = settings.get("max_wal_senders", "10")
    min_senders = 2 if _is_single(servers) else 6  # the archive and its base backup, and two for each standby's clone
    if not senders.isdigit() or int(senders) < min_senders:
        fail("postgres: with archive, the setting max_wal_senders must be a number from %d on" % min_senders)
