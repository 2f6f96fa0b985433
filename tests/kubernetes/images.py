"""Packs the images that the scenarios need into one archive for `ctr images import`, without a registry: images.py ARCHIVE"""

import hashlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

import yaml

ROOT = pathlib.Path(__file__).resolve().parents[2]
SANDBOX = "localhost/sandbox:1"
ARCHITECTURE = {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine]
BROKER = {"Entrypoint": ["skeinmqd"], "User": "10001:10001", "Env": ["PATH=/usr/local/bin", "SKEINMQ_DATA_DIR=/var/lib/skeinmq"]}
TOOLS = {"Entrypoint": ["/bin/sleep", "2147483647"], "Env": ["PATH=/usr/local/bin:/bin"]}


def broker_root(folder, skeinmqd):
    """As deploy/Dockerfile makes it. The builds of older releases have no skeinmq-bench."""
    beside = pathlib.Path(skeinmqd).parent
    skeinmqctl, bench = (beside / name if (beside / name).exists() else beside.parent / name / name
                         for name in ("skeinmqctl", "skeinmq-bench"))
    subprocess.run([ROOT / "deploy/image_root.sh", folder, "0", skeinmqd, skeinmqctl, *([bench] if bench.exists() else [])], check=True)


def tools_root(folder):
    """A shell, and this machine's etcd and mosquitto clients."""
    (folder / "bin").mkdir(parents=True)
    (folder / "usr/local/bin").mkdir(parents=True)
    shutil.copy(shutil.which("busybox"), folder / "bin")
    for name in ("sh", "sleep"):
        (folder / "bin" / name).symlink_to("busybox")
    for program in map(shutil.which, ("mosquitto_sub", "mosquitto_pub", "etcd")):
        shutil.copy(program, folder / "usr/local/bin")
        for library in re.findall(r"/\S+(?= \(0x)", subprocess.run(["ldd", program], capture_output=True, text=True).stdout):
            (folder / library[1:]).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(library, folder / library[1:])


def add(archive, root, config, names):
    """Writes an image of one layer; returns its entry of manifest.json."""
    layer = archive / f"{root.name}.tar"
    subprocess.run(["tar", "-C", root, "--numeric-owner", "-cf", layer, "."], check=True)
    with open(layer, "rb") as content:
        digest = hashlib.file_digest(content, "sha256").hexdigest()
    (archive / f"{root.name}.json").write_text(json.dumps({
        "architecture": ARCHITECTURE, "os": "linux", "config": config, "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]}}))
    return {"Config": f"{root.name}.json", "RepoTags": names, "Layers": [layer.name]}


def main(target):
    values = yaml.safe_load((ROOT / "helm/skeinmq/values.yaml").read_text())
    others = ["{registry}/{repository}:{tag}".format(**values[part]["image"]) for part in ("tests", "etcd")]
    with tempfile.TemporaryDirectory(dir=target.parent) as name:
        work = pathlib.Path(name)
        (archive := work / "archive").mkdir()
        tools_root(work / "tools")
        manifest = [add(archive, work / "tools", TOOLS, [SANDBOX, *others])]
        for source, program in ((ROOT, "SKEINMQD"), (os.environ.get("OLDER_SOURCE"), "OLDER_SKEINMQD")):
            if os.environ.get(program):
                version = yaml.safe_load(pathlib.Path(source, "helm/skeinmq/Chart.yaml").read_text())["version"]
                broker_root(work / version, os.environ[program])
                manifest.append(add(archive, work / version, BROKER, [f"localhost/skeinmq:{version}"]))
        (archive / "manifest.json").write_text(json.dumps(manifest))
        subprocess.run(["tar", "-C", archive, "-cf", target, *os.listdir(archive)], check=True)


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
