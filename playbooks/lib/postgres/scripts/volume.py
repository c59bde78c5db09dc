"""A member's volume. Each change is atomic, and a member that is killed between two of them can continue.

  pgdata/       PostgreSQL's files, in the same place as with a single instance
  member        says that this is one of three copies, so that a single instance refuses it
  generation    the id of the data; see generation.py
  led-ID        the newest timeline of that generation on which this member was the primary
  previous/ID/  the data of an earlier generation
  chosen        the id of the earlier generation that an operator wants back
  replaces      for data without a generation, what it is meant to replace; see generation.py
"""

import contextlib
import json
import os
import re
import shutil
import subprocess
import time

import files

DATA = os.environ["PGDATA"]
ROOT = os.path.dirname(DATA)
PREVIOUS = ROOT + "/previous"
KEEP_SECONDS = 72 * 3600  # longer than orch's trash keeps the volume that a restore has replaced
MIN_FREE = 32 << 20  # two segments of WAL, as in common.sh
FULL = "The disk of this member's volume is full: free some space on its node, or enlarge the disk."


def read(name):
    try:
        with open(f"{ROOT}/{name}") as file:
            return file.read().strip()
    except FileNotFoundError:
        return None


def write(name, text):
    with open(f"{ROOT}/{name}.tmp", "w") as file:
        file.write(f"{text}\n")
        file.flush()
        os.fsync(file.fileno())
    move(f"{ROOT}/{name}.tmp", f"{ROOT}/{name}")


def move(source, target):
    os.rename(source, target)
    for path in source, target:
        folder = os.open(os.path.dirname(path), os.O_RDONLY)
        os.fsync(folder)
        os.close(folder)


def has_data():
    return files.exists(DATA + "/global/pg_control")  # a clone gets this file last


def version():
    return read("pgdata/PG_VERSION")


def installed_version():
    """Returns the major version of the image's PostgreSQL. Not every image sets PG_MAJOR."""
    return re.search(r"\d+", subprocess.check_output(["postgres", "-V"], text=True))[0]


def is_full():
    return shutil.disk_usage(ROOT).free < MIN_FREE


def timeline():
    names = files.names(DATA + "/pg_wal", "????????.history")
    return max((int(name[:8], 16) for name in names), default=1)


def _has_traces():
    """Reports whether the volume has anything of a database, also in the layouts of the official image."""
    if files.names(DATA) or files.names(PREVIOUS) or files.exists(ROOT + "/PG_VERSION"):
        return True
    return any(files.exists(f"{ROOT}/{major}/docker/PG_VERSION") for major in files.names(ROOT, "[0-9]*"))


def state():
    generation = read("generation")
    return {
        "generation": generation,
        "replaces": json.loads(read("replaces") or "null"),
        "has_data": has_data(),
        "is_blank": not generation and not _has_traces(),
        "timeline": timeline(),
        "led": int(read(f"led-{generation}") or 0),
    }


def note_primary():
    name, newest = "led-" + read("generation"), str(timeline())
    if read(name) != newest:
        write(name, newest)


def set_aside(name):
    """Moves the data, if there is any, to previous/NAME. It deletes what had that name before."""
    if files.exists(DATA):
        os.makedirs(PREVIOUS, exist_ok=True)
        shutil.rmtree(f"{PREVIOUS}/{name}", ignore_errors=True)
        os.utime(DATA)  # expire counts from this time
        move(DATA, f"{PREVIOUS}/{name}")


def follow(generation):
    """Sets the data aside, and makes the volume belong to another generation."""
    if has_data():
        set_aside(read("generation") or "overtaken")  # data without an id was chosen, but never became the database
    else:
        set_aside("incomplete")
    write("generation", generation)


def remove(name):
    with contextlib.suppress(FileNotFoundError):
        os.remove(f"{ROOT}/{name}")


def forget_generation(record, **more):
    """Makes the data count as new, so that the other members will copy it. record is etcd's, or None."""
    write("replaces", json.dumps({"id": record and record["id"]} | more))
    remove("generation")


def last_set_aside():
    """Returns the id of the generation whose data was set aside last, or None."""
    names = [name for name in files.names(PREVIOUS) if files.exists(f"{PREVIOUS}/{name}/global/pg_control")]
    return max(set(names) - {"incomplete"}, key=set_aside_at, default=None)


def set_aside_at(name):
    return os.stat(f"{PREVIOUS}/{name}").st_mtime


def return_to_chosen(record):
    """Exchanges the data for the chosen one, which then counts as new."""
    earlier = f"{PREVIOUS}/{read('chosen')}"
    if files.exists(earlier):  # an interrupted attempt may have moved it already
        generation = read("generation") if has_data() else None
        set_aside(generation or "incomplete")
        move(earlier, DATA)
    forget_generation(record)
    remove("chosen")


def prepare():
    """Brings back the data of the volume's generation if it was set aside, or else makes room for a clone."""
    if not has_data():
        set_aside("incomplete")
        earlier = f"{PREVIOUS}/{read('generation')}"
        if files.exists(earlier):
            move(earlier, DATA)


def remove_incomplete():
    shutil.rmtree(PREVIOUS + "/incomplete", ignore_errors=True)


def expire():
    """Deletes the data that was set aside more than KEEP_SECONDS ago, and with it previous/incomplete."""
    for name in files.names(PREVIOUS):
        path = f"{PREVIOUS}/{name}"
        if time.time() - os.stat(path).st_mtime > KEEP_SECONDS:
            remove_incomplete()
            if files.exists(path):  # it may have been "incomplete" itself
                move(path, PREVIOUS + "/incomplete")  # so that half of it can never come back
                shutil.rmtree(PREVIOUS + "/incomplete")
