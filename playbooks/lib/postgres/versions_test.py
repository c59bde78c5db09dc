"""Tests of scripts/versions.py, which TestPostgresDecisions runs."""

import unittest

from scripts.versions import objection


class Versions(unittest.TestCase):
    def test_etcd_stays_or_advances_by_one_version(self):
        for etcd, data in ((3, 4), None), ((3, 5), (3, 5)), ((3, 5), (3, 4)):
            self.assertIsNone(objection((3, 11), etcd, data))
        self.assertIn("can't read the data of etcd 3.5", objection((3, 11), (3, 4), (3, 5)))
        self.assertIn("can't skip a version", objection((3, 11), (3, 6), (3, 4)))

    def test_debian_11_and_ubuntu_22_are_too_old(self):
        for python in (3, 9), (3, 10):
            self.assertIn("based on Debian 13", objection(python, (3, 3), None))
