"""Makes this member's data the database, or with the argument "previous", the data that it has last set aside.

The other members set theirs aside, and copy it.
"""

import os
import sys

import volume
from cluster import SLOTS, member_state, slot_id


def main(arguments):
    if arguments == ["previous"]:
        name = volume.last_set_aside() or sys.exit("This member has no previous data: try another one.")
        if (version := volume.read(f"previous/{name}/PG_VERSION")) != os.environ["PG_MAJOR"]:
            sys.exit(f"The previous data is from PostgreSQL {version}, which this version can't read.")
        volume.write("chosen", name)
        print("All members will now return to the previous data of this one. The same command reverses that.")
    elif arguments:
        sys.exit("Usage: choose.sh [previous]")
    elif not volume.has_data():
        sys.exit("This member has no data: choose another one.")
    elif primaries := [slot for slot in SLOTS if (member_state(slot) or {}).get("primary")]:
        sys.exit(f"{slot_id(primaries[0])} is the primary and has all commits, so there is nothing to choose.")
    else:
        volume.forget_generation()
        print("The other members will now copy the data of this one.")


if __name__ == "__main__":
    main(sys.argv[1:])
