# Like errors.star: values that a host would refuse long after the playbook was read.
service("a1", image = "UPPER/Case:1")  ### image: "UPPER/Case:1" is not an image name: .*must be lowercase
service("a2", image = "x:")  ### "x:" is not an image name
service("a3", image = "x@sha256:zz")  ### "x@sha256:zz" is not an image name
service("a4", image = "http://x/y")  ### is not an image name
service("a5", image = "a b")  ### is not an image name
service("b1", image = "x", env = {"A=B": "y"})  ### env has the name "A=B": a variable's name can't be empty
service("b2", image = "x", env = {"": "y"})  ### env has the name ""
service("b3", image = "x", env = {"N": "a\x00b"})  ### env\["N"\] must be text without NUL characters
service("b4", image = "x", command = ["a\x00b"])  ### command\[0\] must be text without NUL
mount("v", "/")  ### target is "/": nothing can be mounted over the whole file system
mount("v", "/a/../b")  ### target "/a/../b" leads through other folders: write "/b"
tmpfs("tmp")  ### target must be an absolute path in the task, not "tmp"
secret("s", generate = 8, path = "/x/..")  ### path is "/x/..": nothing can be mounted
config("c", content = "", path = "c")  ### path must be an absolute path
service("c1", image = "x", hostname = "bad_host!")  ### hostname "bad_host!": use 1 to 64 of letters
service("c2", image = "x", hostname = "kafka-" + task.slot)
service("c3", image = "x", user = "a b")  ### user must be USER or USER:GROUP, such as "1000:1000", not "a b"
volume("o1", owner = "postgres")  ### owner must be numbers, UID or UID:GID such as "70:70", not "postgres": names differ between images
volume("f1", formerly = ["old"], external = True)  ### already refers to a Docker volume by its name
volume("f3-" + task.slot, formerly = ["old"])  ### named per task can't share one former volume
volume("f4", formerly = ["/srv/data"])  ### "/srv/data" is not the name of a Docker volume
volume("f5", formerly = ["orch-2_shop_db"])  ### is named like a volume that orch manages
volume("o2", owner = "70", external = True)  ### orch never changes an external volume
service("c4", image = "x", user = 1000)
service("c5", image = "x", workdir = "relative")  ### workdir must be an absolute path
service("d1", image = "x", cap_add = ["NET_ADMN"])  ### cap_add\[0\]: Linux has no capability "NET_ADMN".*did you mean "NET_ADMIN"
service("d2", image = "x", cap_add = ["net_admin", "CAP_SYS_TIME"], cap_drop = ["ALL"])
service("d3", image = "x", devices = ["x"])  ### devices\[0\] must be such as "/dev/dri"
service("d4", image = "x", ulimits = {"nofiles": 1})  ### ulimits: there is no limit "nofiles".*did you mean "nofile"
service("d5", image = "x", sysctls = {"a b": "x"})  ### sysctls has the name "a b"
service("e1", image = "x", constraints = ["node.role == wrker"])  ### a node's role is engine or worker, never wrker
service("e2", image = "x", constraints = ["node.role in (engine, worker)", "node.role != manager"])
service("e3", image = "x", constraints = ['node.labels.disk == "ssd"'])  ### leave out the quotes around "ssd"
job("f1", image = "x", schedule = "0 0 31 2 *")  ### schedule: "0 0 31 2 \*" never occurs
job("f2", image = "x", schedule = "0 0 31 4,6 *")  ### never occurs
job("f3", image = "x", schedule = "0 0 29 2 *")
job("f4", image = "x", schedule = "0 0 * * 8")  ### "8" is not a valid day of week \(0 to 7 or sun to sat
job("f5", image = "x", schedule = "@reboot")  ### "@reboot" is not supported, because a job belongs to the cluster
job("f6", image = "x", schedule = "@daily")
job("f7", image = "x", schedule = "0~30 3 * jan-jun FRI-7")
health.http("/a b", port = 80)  ### path "/a b" has spaces: write %20
