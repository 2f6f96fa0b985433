"""A cluster whose disks can be slowed or stopped."""

import pathlib

from etcd import EtcdCluster
from support.broker import hang


class SlowDisks(EtcdCluster):
    def controls(self, name: str) -> pathlib.Path:
        """The node obeys the files in this folder, see tests/support/hang.cc."""
        folder = self.folder / f"{name}-controls"
        folder.mkdir(exist_ok=True)
        return folder

    def where(self, name: str) -> dict:
        return {**super().where(name), "environment": hang(self.controls(name))}
