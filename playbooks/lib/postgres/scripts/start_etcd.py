"""Starts a member of etcd. One without data has forgotten its votes, so it must join under a new identity."""

import os
import shutil
import signal
import sys
import time

import files
import versions
from cluster import (ETCD_EMPTY_PORT, ETCD_PEER_PORT, ETCD_PORT, PEERS, SLOT, SLOTS, Etcd, Unavailable, ask, etcd_host,
                     is_etcd_empty, member_state, say, serve, slot_id)

DATA = os.environ["ORCH_PG_ETCD_DATA"]


def url(slot, port):
    return f"http://{etcd_host(slot)}:{port}"


def join():
    """Returns the value for --initial-cluster-state, or None if it is too early to start."""
    lists = [found for slot in PEERS if (found := ask(etcd_host(slot), ETCD_PEER_PORT, "/members"))]
    if not lists:
        # A Patroni that met an empty etcd could promote a standby that lacks commits. They stop when they see this.
        if all(map(is_etcd_empty, PEERS)) and not any((member_state(slot) or {}).get("running") for slot in SLOTS):
            return "new"
        say("This member of etcd has no data, and waits for the other two.")
        return None
    # Joining takes up to three calls: one removes this slot's former identity, one adds a new one, and the last finds
    # that. An entry only has client URLs once its member has started.
    entries = [m for members in lists for m in members if url(SLOT, ETCD_PEER_PORT) in m["peerURLs"]]
    started = [m for m in entries if m.get("clientURLs")]
    if entries and not started:
        return "new" if entries[0].get("name") else "existing"  # only the founders have names before they start
    try:
        if started:
            Etcd(PEERS).call("cluster/member/remove", {"ID": str(started[0]["id"])})
        else:
            Etcd(PEERS).call("cluster/member/add", {"peerURLs": [url(SLOT, ETCD_PEER_PORT)]})
    except Unavailable:
        holders = [slot for slot in PEERS if not is_etcd_empty(slot)]
        if len(holders) == 1:
            say("Two members of etcd have lost their data, so empty the third one too: "
                f"`orch exec {slot_id(holders[0], '-etcd')} sh /opt/orch/reset-etcd.sh`.")
        else:
            say("This member of etcd has no data, and can only join while both others run.")
    return None


def main():
    if SLOT not in SLOTS:
        sys.exit("etcd has exactly three members: scale the service back to 3.")
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda *_: sys.exit(0))
    versions.check(versions.stored(DATA))
    state = "existing"
    if not files.names(DATA + "/member/wal", "*.wal"):
        shutil.rmtree(DATA, ignore_errors=True)  # what a failed attempt to join has left
        serve(ETCD_EMPTY_PORT, lambda _: (True, "empty"))
        while not (state := join()):
            time.sleep(0.5)
    os.execvp("etcd", [
        "etcd", f"--name=e{SLOT}", "--data-dir=" + DATA, "--initial-cluster-state=" + state,
        "--initial-cluster=" + ",".join(f"e{slot}={url(slot, ETCD_PEER_PORT)}" for slot in SLOTS),
        f"--listen-peer-urls=http://0.0.0.0:{ETCD_PEER_PORT}", f"--listen-client-urls=http://0.0.0.0:{ETCD_PORT}",
        "--initial-advertise-peer-urls=" + url(SLOT, ETCD_PEER_PORT), "--advertise-client-urls=" + url(SLOT, ETCD_PORT),
        "--pre-vote", "--auto-compaction-retention=1", "--snapshot-count=10000", "--logger=zap", "--log-level=warn",
    ])


if __name__ == "__main__":
    main()
