"""Which versions of etcd and Python three instances can run on.

An update replaces the members of etcd first, so if the first one refuses the image, no database server has stopped.
"""

import re
import subprocess
import sys

_NEWER = 'Use an image that is based on Debian 13, such as "postgres:17-trixie" or "pgvector/pgvector:pg17-trixie".'


def parse(text):
    """Returns the major and the minor number of the first version in a text."""
    return tuple(map(int, re.search(r"(\d+)\.(\d+)", text).groups()))


def objection(python, etcd, data):
    """Returns why an image with these versions can't run on etcd's data, or None. Without data, its version is None."""
    if python < (3, 10) or etcd < (3, 4):
        return ("Three instances need Python 3.10 and etcd 3.4, but this image has Python %d.%d and etcd %d.%d. "
                % (python + etcd)) + _NEWER
    if data and etcd < data:
        return "This image has etcd %d.%d, which can't read the data of etcd %d.%d. " % (etcd + data) + _NEWER
    if data and etcd > (data[0], data[1] + 1):
        return ("This image has etcd %d.%d, but the data is from etcd %d.%d, and etcd can't skip a version. Deploy an "
                "image with the next one first." % (etcd + data))
    return None


def check(versions):
    """Exits unless this image suits the newest of these versions of etcd's data."""
    etcd = parse(subprocess.run(["etcd", "--version"], stdout=subprocess.PIPE, text=True, check=True).stdout)
    if why := objection(tuple(sys.version_info[:2]), etcd, max(versions, default=None)):
        sys.exit(why)


def stored(folder):
    """Returns the versions in a member's database, where a value follows its key. Free pages may have earlier ones."""
    try:
        with open(folder + "/member/snap/db", "rb") as file:
            return [parse(text.decode()) for text in re.findall(rb"clusterVersion(\d+\.\d+)\.", file.read())]
    except FileNotFoundError:
        return []
