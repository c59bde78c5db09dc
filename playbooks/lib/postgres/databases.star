"""The databases of applications in postgres(), each with an owner that isn't a superuser."""

_LETTERS = "abcdefghijklmnopqrstuvwxyz"
_RESERVED = ["none", "orch_patroni", "postgres", "public", "template0", "template1"]

def declare_databases(names, service, superuser, host):
    """Returns the attribute .databases."""
    if type(names) != "list":
        fail('postgres: databases must be a list of names, such as ["shop", "wiki"], not %r' % (names,))
    databases = {}
    for name in names:
        if type(name) != "string" or not name or name[0] not in _LETTERS or name.strip(_LETTERS + "0123456789_-"):
            fail("postgres: %r in databases must start with a letter, and only have a-z, 0-9, _ and -" % (name,))
        if len(name) > 40:
            fail("postgres: %r in databases is longer than 40 characters" % name)
        if name in _RESERVED or name.startswith("pg_"):
            fail("postgres: %r in databases is a reserved name: choose another one" % name)
        owner = name + "_owner" if name == superuser else name
        if owner in [other.user for other in databases.values()]:
            fail("postgres: two of databases would have the owner %s: remove or rename one" % owner)
        password = secret("%s-%s-password" % (service, name), generate = 32)
        databases[name] = struct(
            # SQLAlchemy refuses the scheme postgres, and lib/pq demands TLS by default.
            url = "postgresql://%s:%s@%s:5432/%s?sslmode=disable" % (owner, password.url_value, host, name),
            host = host,
            port = 5432,
            user = owner,
            database = name,
            password = password,
        )
    return databases

def with_databases(server, databases, extensions):
    """Returns the arguments of the servers with what scripts/setup.sh needs. The order of names restarts nothing."""
    ordered = [databases[name] for name in sorted(databases)]
    env = {
        "ORCH_PG_DATABASES": " ".join(["%s:%s:%s" % (d.database, d.user, d.password.path) for d in ordered]),
        "ORCH_PG_EXTENSIONS": " ".join(extensions),
    }
    return server | dict(
        env = server["env"] | {key: value for key, value in env.items() if value},
        secrets = server["secrets"] + [d.password for d in ordered],
    )

def database_query(databases):
    """Returns a query that is true if a restored backup has all these databases."""
    if not databases:
        return "SELECT true"
    names = ", ".join(["'%s'" % name for name in sorted(databases)])
    return "SELECT count(*) = %d FROM pg_database WHERE datname IN (%s)" % (len(databases), names)
