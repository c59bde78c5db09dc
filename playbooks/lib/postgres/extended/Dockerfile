ARG BASE
FROM $BASE AS single
USER root
# Each word is EXTENSION:PACKAGE. Those that the image has, such as PostgreSQL's own, need no package.
# Other words would build another image for a deployed database, so package_of corrects the playbook's guess.
ARG EXTENSIONS
RUN major=$(postgres -V | sed 's/[^0-9]*\([0-9]*\).*/\1/'); \
    has() { [ -e "/usr/share/postgresql/$major/extension/$1.control" ] || \
        [ -e "/usr/local/share/postgresql/extension/$1.control" ]; }; \
    package_of() { \
        case $1 in \
        postgis_* | address_standardizer*) echo "$major-postgis-3" ;; \
        *plpython3u) echo "plpython3-$major" ;; \
        *plperl | *plperlu) echo "plperl-$major" ;; \
        pltcl | pltclu) echo "pltcl-$major" ;; \
        h3_postgis) echo "$major-h3" ;; \
        londiste) echo "$major-londiste-sql" ;; \
        pg_sphere) echo "$major-pgsphere" ;; \
        pgautofailover) echo "$major-auto-failover" ;; \
        pgq) echo "$major-pgq3" ;; \
        pldbgapi) echo "$major-pldebugger" ;; \
        pointcloud_postgis) echo "$major-pointcloud" ;; \
        pre_prepare) echo "$major-preprepare" ;; \
        table_log) echo "$major-tablelog" ;; \
        pg_*) if apt-cache show "postgresql-$major-pg-$2" 2>/dev/null | grep -q .; \
            then echo "$major-pg-$2"; else echo "$major-$2"; fi ;; \
        *) echo "$major-$2" ;; \
        esac; \
    }; \
    for word in $EXTENSIONS; do \
        name=${word%:*}; \
        has "$name" && continue; \
        command -v apt-get || { echo "The extension $name needs an image that is based on Debian." >&2; exit 1; }; \
        apt-get update || exit; \
        package=postgresql-$(package_of "$name" "${word#*:}"); \
        DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends "$package" && has "$name" || \
            { echo "Cannot install the extension $name from the package $package: check its name." >&2; exit 1; }; \
    done; \
    rm -rf /var/lib/apt/lists/*

FROM single AS member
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
