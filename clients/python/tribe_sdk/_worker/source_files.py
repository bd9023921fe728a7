"""For `--reload`: the files of the application, as runners list them and as the supervisor watches them.

The supervisor polls, which needs no library and also works in a container's mounted folder. It leaves out installed
libraries, which have far more files than the application.
"""
import contextlib
import importlib.util
import os
import sys
import sysconfig
import time
import traceback
from collections.abc import Iterable

_LIBRARY_FOLDERS = {"site-packages", "dist-packages"}
_STANDARD_LIBRARY = os.path.join(sysconfig.get_path("stdlib"), "")

_Stamp = tuple[int, int, int] | None
"""A file's time of change, size and inode. None: it is missing."""


class LoadedFiles:
    """A runner's side."""

    def __init__(self) -> None:
        self._seen: set[str] = set()

    def list_new(self, error: BaseException | None = None) -> list[str]:
        """The files that were loaded since the last call. Only `error` knows the modules whose import has failed."""
        paths = {_file_of(module) for module in list(sys.modules.values())}
        if error:
            paths.update(frame.f_code.co_filename for frame, _ in traceback.walk_tb(error.__traceback__))
        if isinstance(error, SyntaxError):
            paths.add(error.filename or "")
        paths -= self._seen
        self._seen |= paths
        return sorted(os.path.abspath(path) for path in paths if _is_of_application(path))


def _file_of(module: object) -> str:
    """An ordinary look-up of the attribute would load a lazy module."""
    try:
        path = object.__getattribute__(module, "__dict__").get("__file__")
    except AttributeError:
        return ""
    return path if isinstance(path, str) else ""


def _is_of_application(path: str) -> bool:
    is_library = path.startswith(_STANDARD_LIBRARY) or not _LIBRARY_FOLDERS.isdisjoint(path.split(os.sep))
    return not is_library and os.path.isfile(path)


class SourceWatch:
    """The supervisor's side. It keeps the files of earlier runners, because a failed import names only some."""

    def __init__(self) -> None:
        self._stamps: dict[str, _Stamp] = {}
        self._modules_by_folder: dict[str, set[str]] = {}
        """A new module may be the one that an import has missed, or a Django app's first `jobs`."""
        self._add_folder(os.getcwd())

    def add_files(self, paths: Iterable[str], started_at: float) -> None:
        """A file that was written after its runner had started, at that `time.time()`, counts as changed."""
        for path in paths:
            if path not in self._stamps:
                stamp = _stamp_of(path)
                self._stamps[path] = None if stamp and started_at <= stamp[0] / 1e9 <= time.time() else stamp
                self._add_folder(os.path.dirname(path))

    def add_neighbours(self, started_at: float) -> None:
        """After a failed import. A runner that has crashed, or has failed in manage.py, could not name its files."""
        self.add_files([path for paths in self._modules_by_folder.values() for path in paths], started_at)

    def find_changes(self) -> list[str]:
        """The files that have changed, appeared or gone since the last call."""
        changed = set()
        for path, earlier in self._stamps.items():
            self._stamps[path] = _stamp_of(path)
            if self._stamps[path] != earlier:
                changed.add(path)
                _delete_bytecode(path)
        for folder, modules in self._modules_by_folder.items():
            self._modules_by_folder[folder] = _modules_in(folder)
            changed |= self._modules_by_folder[folder] - modules
        return sorted(changed)

    def _add_folder(self, folder: str) -> None:
        if folder not in self._modules_by_folder:
            self._modules_by_folder[folder] = _modules_in(folder)


def _stamp_of(path: str) -> _Stamp:
    try:
        status = os.stat(path)
    except OSError:
        return None
    return status.st_mtime_ns, status.st_size, status.st_ino


def _modules_in(folder: str) -> set[str]:
    """A package counts by its `__init__.py`. Leaves out an editor's own files, such as `.#jobs.py`."""
    try:
        names = os.listdir(folder)
    except OSError:
        return set()
    modules = {os.path.join(folder, name) for name in names if name.endswith(".py") and name[:-3].isidentifier()}
    packages = (os.path.join(folder, name, "__init__.py") for name in names if name.isidentifier())
    return modules.union(filter(os.path.isfile, packages))


def _delete_bytecode(path: str) -> None:
    """Python would trust it after an edit within the same second that has kept the file's size."""
    with contextlib.suppress(OSError):
        os.remove(importlib.util.cache_from_source(path))
