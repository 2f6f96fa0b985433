"""A stand-in Kubernetes and a terminal, for the tests that paste commands from the manual."""

import os
import pathlib
import shutil

from chart import ROOT, TOOLS
from controllers import Controllers
from fake_api import FakeApi
from kubelet import Kubernetes
from support.terminal import Terminal

PAGE = ROOT / "docs" / "kubernetes.md"
STANDINS = pathlib.Path(__file__).parent / "standin"
KUBECONFIG = """
apiVersion: v1
kind: Config
current-context: here
contexts: [{name: here, context: {cluster: here, namespace: iot}}]
clusters: [{name: here, cluster: {server: "URL"}}]
"""


class Place:
    """A Kubernetes to install into, and a person at a terminal who has the commands of the page."""

    def __init__(self, folder, program):
        self.world = Kubernetes(folder / "kubernetes", {})
        self.images = folder / "images"
        self.images.touch()
        try:
            with self.world.clients.entered():
                self.api = FakeApi(controllers=Controllers(self.world, self.pulled))
            self.terminal = Terminal(ROOT, self.environment(folder, program), self.world.clients.launcher)
        except BaseException:
            self.world.stop()
            raise

    def pulled(self, image):
        return "skeinmq" not in image or image in self.images.read_text().split()

    def environment(self, folder, program):
        (folder / "bin").mkdir()
        for path in STANDINS.iterdir():
            shutil.copy(path, folder / "bin")
        (folder / "bin" / "helm").symlink_to(TOOLS / program)
        (folder / "kubeconfig").write_text(KUBECONFIG.replace("URL", self.api.url))
        return {"PATH": f"{folder}/bin:{os.environ['PATH']}", "HOME": str(folder), "KUBECONFIG": str(folder / "kubeconfig"),
                "KUBECTL": str(TOOLS / "kubectl"), "IMAGES": str(self.images)}

    def stop(self):
        self.terminal.close()
        self.api.stop()
        self.world.stop()
