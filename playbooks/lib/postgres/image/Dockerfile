ARG BASE
FROM $BASE
# The scripts reach into Patroni, so its major version is fixed. An exact one would soon leave the package archives.
RUN if ! command -v patroni || ! command -v etcd || ! python3 -c 'import etcd, psycopg2'; then \
        command -v apt-get || { echo 'postgres() needs an image that is based on Debian' >&2; exit 1; }; \
        apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
            'patroni=4.*' python3-etcd python3-psycopg2 etcd-server || \
            { echo 'Cannot install Patroni 4 and etcd, which Debian 13 has: see the error above.' >&2; exit 1; }; \
        rm -rf /var/lib/apt/lists/*; \
    fi
# With older versions, a partition that heals can lose commits: https://github.com/patroni/patroni/issues/2689
RUN python3 -c 'import sys; from patroni.version import __version__ as v; \
sys.exit(0 if [int(n) for n in v.split(".")[:3]] >= [4, 0, 7] else \
"Patroni " + v + " can lose commits, and postgres() needs 4.0.7 or newer: use an image that is based on Debian 13")'
