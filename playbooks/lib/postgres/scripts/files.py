"""Looks for files, and raises OSError if it can't tell.

os.path.exists and glob take every error for a missing file, and what seems to have no data gets deleted.
"""

import fnmatch
import os


def exists(path):
    try:
        os.stat(path)
    except (FileNotFoundError, NotADirectoryError):
        return False
    return True


def names(folder, pattern="[!.]*"):
    """Returns the names in a folder that match, by default all but the hidden ones. A missing folder has none."""
    try:
        return sorted(fnmatch.filter(os.listdir(folder), pattern))
    except FileNotFoundError:
        return []
