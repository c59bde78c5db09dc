files = service(
    "files",
    runtime = "process",
    command = ["sh", "-c", "echo row > $ORCH_MOUNT_DATA/rows; exec sleep 3600"],
    mounts = [mount(volume("data", backup = backup("disk", consistency = "live")), "/tmp/saved")],
    update = rollout(monitor = "100ms"),
    stop_grace = "1s",
)
stack("saved", services = [files])
