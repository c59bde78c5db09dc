"""Point-in-time recovery for postgres()."""

def with_archive(services, archive, _backup, _host, _folder, _common):
    """Returns the services of a database, with those of its archive if it has one. The servers come first."""
    if archive:
        fail("postgres: archive isn't available in this build")
    return services
