"""A StatefulSet controller that also replaces pods: one at a time, the highest number first, the next when the one before is ready.

Threads: one of its own creates and deletes the pods, until stop(); the API server's ask for their status.
"""

import threading

from controllers import Controllers

PAUSE = 0.05  # between two looks at the pods


class RollingControllers(Controllers):
    """`before_start(name)` is called while a pod's volume is not in use. `failure`: what has ended the thread."""

    def __init__(self, world, pulled):
        super().__init__(world, pulled)
        self.made_from = {}  # the template of each pod
        self.before_start = lambda name: None
        self.failure, self.stopping = None, threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def stop(self):
        self.stopping.set()
        self.thread.join()

    def apply(self, document):
        if document["kind"] == "StatefulSet":
            self.check(document["spec"]["template"]["spec"])
            self.world.documents["StatefulSet", document["metadata"]["name"]] = document
        else:
            super().apply(document)

    def run(self):
        try:
            while not self.stopping.wait(PAUSE):
                for kind, name in list(self.world.documents):
                    if kind == "StatefulSet":
                        self.reconcile(name)
        except Exception as error:
            self.failure = error
            raise

    def reconcile(self, name):
        spec = self.world.stateful(name)
        for number in range(spec["replicas"]):
            if f"{name}-{number}" not in self.world.pods:
                self.before_start(f"{name}-{number}")
                self.made_from[self.world.create(name, number)] = spec["template"]
        pods = self.world.members(name)
        for pod in pods:
            if int(pod.name.rsplit("-", 1)[1]) >= spec["replicas"]:
                self.delete(pod)
        if len(pods) != spec["replicas"]:
            return
        for pod in reversed(pods):
            if self.made_from[pod] != spec["template"]:
                self.delete(pod)
            if not pod.ready:
                return

    def delete(self, pod):
        if not pod.deleted.is_set():
            self.world.delete(pod.name)

    def more(self):
        """With the container's process id, for `kubectl exec` (standin/kubectl)."""
        documents = super().more()
        for document in documents:
            pod = self.world.pods.get(document["metadata"]["name"])
            if pod and pod.process:
                document["metadata"]["annotations"] = {"pid": str(pod.process.pid)}
        return documents

    def status(self, document):
        status = super().status(document)
        if document["kind"] == "StatefulSet":
            pods = self.world.members(document["metadata"]["name"])
            updated = sum(self.made_from.get(pod) == document["spec"]["template"] for pod in pods)
            status.update(updatedReplicas=updated, currentReplicas=updated, currentRevision="1" if updated == len(pods) else "0")
        return status
