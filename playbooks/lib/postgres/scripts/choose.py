"""Makes this member's data the database, or with the argument "previous", the data that it has last set aside.

The other members set theirs aside, and copy it.
"""

import json
import sys
import time

import generation
import volume
from cluster import RECORD, SLOT, SLOTS, Etcd, Unavailable, member_state, say, slot_id

WAIT_SECONDS = 45  # for a member that has hung to be restarted


def choose(etcd):
    """Chooses this member's data. It exits if another member is known to have all commits."""
    deadline = time.monotonic() + WAIT_SECONDS
    while True:
        record = json.loads(etcd.get(RECORD) or "null")
        if not record:  # nothing runs without one
            return volume.forget_generation(record)
        if record["origin"] == SLOT and record["id"] != volume.read("generation"):
            # This member's volume was exchanged, and is meant to replace the data that runs.
            return volume.forget_generation(record)
        keys = f"/service/{record['id']}/"
        status = etcd.get(keys + "status")
        sync = json.loads(etcd.get(keys + "sync") or "{}")
        members = {slot: state for slot in SLOTS if (state := member_state(slot))}
        # The lock is read last, so that a member which has taken it meanwhile isn't missed.
        objection = generation.objection(SLOT, etcd.get(keys + "leader"), sync, members)
        if objection:
            other_slot, reason = objection
            sys.exit(f"{slot_id(other_slot)} {reason}")
        # A member that doesn't respond may still have its data.
        away = [slot for slot in generation.better(SLOT, sync) if members.get(slot, {}).get("has_data", True)]
        if not away or time.monotonic() > deadline:
            return volume.forget_generation(record, status=status)
        say(f"Waiting up to {WAIT_SECONDS} seconds for {' or '.join(map(slot_id, away))}, which may have more "
            "commits. Press Ctrl-C if you can bring it back.")
        time.sleep(1)


def choose_previous(is_confirmed):
    name = volume.last_set_aside()
    if not name:
        sys.exit("This member has no previous data: try another one.")
    version = volume.read(f"previous/{name}/PG_VERSION")
    if version != volume.installed_version():
        sys.exit(f"The previous data is from PostgreSQL {version}, which this version can't read.")
    moment = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(volume.set_aside_at(name)))
    if not is_confirmed:
        sys.exit(f"Nothing was chosen. All members would return to the data that this one set aside at {moment}, "
                 "without the commits since then. To do that, add --yes.")
    volume.write("chosen", name)
    print(f"All members will now return to the data that this one set aside at {moment}. "
          "The same command reverses that, without what is committed meanwhile.")


def main(arguments):
    if arguments in (["previous"], ["previous", "--yes"]):
        choose_previous("--yes" in arguments)
    elif arguments:
        sys.exit("Usage: choose.sh [previous [--yes]]")
    elif not volume.has_data():
        sys.exit("This member has no data: choose another one.")
    else:
        try:
            choose(Etcd())
        except Unavailable as error:
            sys.exit(f"Nothing was chosen, because {error}: there may be a primary that this member can't reach. "
                     f"Repair etcd first; `orch logs {slot_id(SLOT, '-etcd').rpartition('.')[0]}` shows how.")
        except KeyboardInterrupt:
            sys.exit("Nothing was chosen.")
        print("The other members will now copy the data of this one.")


if __name__ == "__main__":
    main(sys.argv[1:])
