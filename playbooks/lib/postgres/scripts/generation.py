"""Decides which data the three members run on, so that they never form a database from a mix, or from nothing.

A generation is one line of history. Its id is Patroni's scope, and is stored in each member's volume. etcd has a record
of the current one: {"id", "origin", "version"}. Data without an id was put there on purpose, as a loaded dump or by a
single instance, and starts a new generation, whose origin is that slot. The other members follow the record.

A member's state has these keys:
  generation  the id in its volume, or None
  replaces    if it has no generation: None, or {"id"} of the record when its data was chosen; if that was for lack of
              a primary, also {"status"}, Patroni's key of that name, which changes once there is one
  has_data    whether it has a data directory
  is_blank    whether it has never had any data
  timeline    the newest timeline that it knows
  led         the newest timeline on which it was the primary, or 0
"""

# What a member does next.
RUN = "run"  # start Patroni on its data
CREATE = "create"  # create an empty database
FOUND = "found"  # make its data a new generation
FOLLOW = "follow"  # set its data aside, and join the generation of the record
RETURN = "return"  # make its own, earlier generation the current one again
WAIT = "wait"

# orch shows 200 characters of a reason.
_CHOOSE = "may lack commits. To use its data anyway, run `orch exec {slot} sh /opt/orch/choose.sh`."


def decide(slot, own, record, peers, is_known):
    """Returns what a member does next, and why. In that text, {slot} stands for the member's id.

    record has the status and the last leader of its generation added, and is None if etcd has none. Only then are
    peers needed: the states of the other two, with None for one that doesn't respond. is_known says whether etcd has
    Patroni's keys for the member's own generation.
    """
    if own["has_data"] and not own["generation"]:
        if record and own["replaces"] and _is_overtaken(slot, own["replaces"], record):
            return FOLLOW, "The database has continued without this member since it was chosen."
        return FOUND, "This volume has new data, which the other members will copy."
    if record is None:
        return _without_record(slot, own, peers)
    if own["generation"] == record["id"]:
        return RUN, ""
    if record["origin"] != slot or not own["has_data"]:
        return FOLLOW, f"Switching to the data that came from member {record['origin']}."
    # The origin had the current generation, so its volume was exchanged, as by `orch volume undelete`.
    if is_known:
        return RETURN, "This volume has earlier data again, so all members return to theirs."
    return WAIT, "This member has earlier data again, but " + _CHOOSE


def _is_overtaken(slot, replaces, record):
    """Reports whether a choice has ended. The chosen member may fail to start, and come back weeks later."""
    if record["id"] != replaces["id"]:
        return record["origin"] != slot  # its own record means that it was interrupted before it stored the id
    if record["leader"] == f"member{slot}":
        return False
    # If it was chosen for lack of a primary, another status shows that there has been one since.
    return "status" in replaces and replaces["status"] != record["status"]


def _without_record(slot, own, peers):
    if None in peers:
        return WAIT, "etcd knows no database. Waiting for both other members to say which data they have."
    everyone = [own] + peers
    if all(m["is_blank"] for m in everyone):
        return (CREATE, "Creating a new database.") if slot == 1 else (WAIT, "Waiting for a new database.")
    holders = [m for m in everyone if m["has_data"]]
    if any(not m["generation"] for m in holders):
        return WAIT, "Waiting for the member that has new data."

    # etcd was lost. The primary of the newest timeline has every commit. One that was acknowledged is on two members,
    # so any two know that timeline.
    newest = max((m["timeline"] for m in holders), default=0)
    last = [m for m in holders if m["led"] == newest]
    generations = {m["generation"] for m in holders}
    is_last_primary_known = len(holders) >= 2 and len(generations) == 1 and len(last) == 1
    if not is_last_primary_known:
        if own["has_data"]:
            return WAIT, "etcd has lost its data, and this member " + _CHOOSE
        return WAIT, ("etcd has lost its data, and this member has none. `orch ps` shows how to use another one's. If "
                      "none has any, restore a backup with `orch volume restore`.")
    if last[0] is own:
        return FOUND, "etcd has lost its data. This member was the last primary, so the others will copy it."
    return WAIT, "etcd has lost its data. Waiting for the last primary."


def objection(chosen, lock, sync, members):
    """Returns the slot of a member that speaks against an operator's choice of a slot, and why; or None.

    lock and sync are Patroni's keys "leader" and "sync" of the current generation, and are empty if missing: see
    SyncState in its patroni/dcs/__init__.py. members has the states of those that respond, by their slots.
    """
    for slot, member in members.items():
        if member["primary"]:
            return slot, "is the primary and has all commits, so there is nothing to choose."
    if lock:
        return int(lock[-1]), ("still has the primary's lock, so it may be taking commits. If it is gone, the lock "
                               "expires within 20 seconds: try again then.")
    for slot in better(chosen, sync):
        if slot in members and members[slot]["running"] and members[slot]["has_data"]:
            return slot, ("has all commits, and should become the primary. If it doesn't, choose that one, or stop "
                          "its host if it can't run.")
    return None


def better(chosen, sync):
    """Returns the slots that are known to have had all commits, unless the chosen one is among them."""
    names = f"{sync.get('leader')},{sync.get('sync_standby')}".split(",")
    complete = [slot for slot in (1, 2, 3) if f"member{slot}" in names]
    return [] if chosen in complete else complete
