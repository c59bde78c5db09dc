ARG BASE
FROM $BASE AS single
USER root
# Each word is EXTENSION:PACKAGE. Those that the image has, such as PostgreSQL's own, need no package.
ARG EXTENSIONS
RUN major=$(postgres -V | sed 's/[^0-9]*\([0-9]*\).*/\1/'); \
    has() { [ -e "/usr/share/postgresql/$major/extension/$1.control" ] || \
        [ -e "/usr/local/share/postgresql/extension/$1.control" ]; }; \
    for word in $EXTENSIONS; do \
        name=${word%:*} package=postgresql-$major-${word#*:}; \
        has "$name" && continue; \
        command -v apt-get || { echo "The extension $name needs an image that is based on Debian." >&2; exit 1; }; \
        apt-get update || exit; \
        DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends "$package" && has "$name" || \
            { echo "Cannot install the extension $name from the package $package: check its name." >&2; exit 1; }; \
    done; \
    rm -rf /var/lib/apt/lists/*

FROM single AS member
RUN if ! command -v patroni || ! command -v etcd || ! python3 -c 'import etcd, psycopg2'; then \
        command -v apt-get || { echo 'postgres() needs an image that is based on Debian' >&2; exit 1; }; \
        apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
            patroni python3-etcd python3-psycopg2 etcd-server && rm -rf /var/lib/apt/lists/*; \
    fi
# With older versions, a partition that heals can lose commits: https://github.com/patroni/patroni/issues/2689
RUN python3 -c 'import sys; from patroni.version import __version__ as v; \
sys.exit(0 if [int(n) for n in v.split(".")[:3]] >= [4, 0, 7] else \
"Patroni " + v + " can lose commits, and postgres() needs 4.0.7 or newer: use an image that is based on Debian 13")'
