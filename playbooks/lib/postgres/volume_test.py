"""Makes each look at a member's files fail in turn. That may stop the member, but must not change what it concludes."""

import contextlib
import errno
import io
import itertools
import os
import pathlib
import shutil
import sys
import tempfile
import unittest
from unittest import mock

TOP = tempfile.TemporaryDirectory()
ROOT = pathlib.Path(TOP.name, "volume")
os.environ.update(PGDATA=f"{ROOT}/pgdata", ORCH_PG_ETCD_DATA=f"{ROOT}/etcd", ORCH_PG_SLOT="1")
sys.path.insert(0, os.path.join(os.path.dirname(__file__), "scripts"))

import start_etcd
import volume

DATABASE = {"generation": "a", "pgdata/global/pg_control": "current", "pgdata/pg_wal/00000002.history": "fork"}
EARLIER = {"previous/b/global/pg_control": "earlier"}
READERS = {"os.stat": os.stat, "os.lstat": os.lstat, "os.listdir": os.listdir, "os.scandir": os.scandir,
           "builtins.open": io.open}


def tearDownModule():
    TOP.cleanup()


def fill(contents):
    shutil.rmtree(ROOT, ignore_errors=True)
    for name, text in contents.items():
        (ROOT / name).parent.mkdir(parents=True, exist_ok=True)
        (ROOT / name).write_text(text)


def stored():
    return {str(path.relative_to(ROOT)): path.read_text() for path in ROOT.rglob("*") if path.is_file()}


@contextlib.contextmanager
def failing(number):
    """Makes the call of READERS with that number fail. It yields a list that gets the arguments of each call."""
    calls = []

    def wrap(real):
        def call(*args, **options):
            calls.append(args)
            if len(calls) == number:
                raise OSError(errno.EIO, "Input/output error")
            return real(*args, **options)
        return call

    with contextlib.ExitStack() as patches:
        for name, real in READERS.items():
            patches.enter_context(mock.patch(name, wrap(real)))
        yield calls


class FailingReads(unittest.TestCase):
    def check(self, contents, action):
        """Checks that an action has its usual outcome, if need be after a restart. It returns the usual files."""
        fill(contents)
        usual_result = action()
        usual_files = stored()
        for number in itertools.count(1):
            fill(contents)
            try:
                with failing(number) as calls:
                    result = action()
            except OSError:
                result = action()
            if len(calls) < number:
                return usual_files
            self.assertEqual((result, stored()), (usual_result, usual_files), calls[number - 1])

    def test_state(self):
        for contents in DATABASE, EARLIER, {"PG_VERSION": "17"}, {"18/docker/PG_VERSION": "18"}:
            self.check(contents, volume.state)
            self.assertFalse(volume.state()["is_blank"])

    def test_start(self):
        self.assertEqual(self.check(DATABASE, volume.prepare), DATABASE)

    def test_follow(self):
        files = self.check(DATABASE, lambda: volume.follow("b"))
        self.assertEqual(files["previous/a/global/pg_control"], "current")

    def test_last_set_aside(self):
        self.check(DATABASE | EARLIER, volume.last_set_aside)

    def test_return_to_chosen(self):
        files = self.check(DATABASE | EARLIER | {"chosen": "b"}, lambda: volume.return_to_chosen(None))
        self.assertEqual(files["pgdata/global/pg_control"], "earlier")

    def test_young_data_does_not_expire(self):
        self.assertEqual(self.check(EARLIER, volume.expire), EARLIER)

    def test_etcd_keeps_its_votes(self):
        votes = {"etcd/member/wal/0.wal": "votes"}
        for outside in "os.execvp", "signal.signal", "versions.check", "start_etcd.serve", "start_etcd.join":
            patch = mock.patch(outside, return_value="new")
            patch.start()
            self.addCleanup(patch.stop)
        self.assertEqual(self.check(votes, start_etcd.main), votes)
