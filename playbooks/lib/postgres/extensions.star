"""The extensions of postgres(), as Debian's packages on the image."""

# The packages of other extensions have their names, without the prefix pg_ and with - for _.
# A change here would restart databases, so further exceptions belong in extended/Dockerfile.
_PACKAGES = {"vector": "pgvector"} | {name: "postgis-3" for name in ["postgis", "postgis_raster", "postgis_topology"]}
_UNITS = {"kB": 1 << 10, "MB": 1 << 20, "GB": 1 << 30, "TB": 1 << 40, "B": 1, "": 1 << 10}  # of maintenance_work_mem

def extension_names(extensions):
    """Returns the names for CREATE EXTENSION, sorted so that their order restarts nothing."""
    if type(extensions) != "list":
        fail('postgres: extensions must be a list of names, such as ["pgvector", "postgis"], not %r' % (extensions,))
    for name in extensions:
        if type(name) != "string" or not name[:1].isalpha() or name.strip("abcdefghijklmnopqrstuvwxyz0123456789_-"):
            fail("postgres: %r is not the name of an extension" % (name,))
    return sorted({"vector" if name == "pgvector" else name: True for name in extensions})

def extended_image(base, extensions, instances):
    """Returns an image that has the extensions, and for three instances also Patroni and etcd."""
    if type(base) != "string":
        fail("postgres: with extensions, image must be the name of an image, because another one is built on it")
    words = [n + ":" + _PACKAGES.get(n, n.removeprefix("pg_").replace("_", "-")) for n in extension_names(extensions)]
    args = {"BASE": base, "EXTENSIONS": " ".join(words)}
    return build("extended", target = "single" if instances == 1 else "member", args = args)

def shm_size_for(names, settings):
    """Returns the size of /dev/shm. It is only a limit: what isn't used takes no memory."""
    mebibytes = 256  # parallel queries outgrow Docker's 64 MiB
    if "vector" in names:
        # A parallel build of an HNSW index reserves all of maintenance_work_mem there. Sessions often raise that.
        mebibytes += max(1024, _to_mebibytes(settings.get("maintenance_work_mem", "0")))
    return "%dMi" % mebibytes

def _to_mebibytes(setting):
    """Returns a value of maintenance_work_mem, such as "1.5GB", in whole MiB, or 0 if it has another form."""
    text = setting.replace(" ", "")
    number = text.rstrip("kMGTB")
    unit = text[len(number):]
    if not number.replace(".", "", 1).isdigit() or unit not in _UNITS:
        return 0
    return int(float(number) * _UNITS[unit]) >> 20
