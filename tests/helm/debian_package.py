"""Builds a Debian package and installs it on a throwaway copy of the root file system."""

import shutil
import subprocess

INSIDE = r"""
set -eu
mount -t tmpfs none "$1"
mkdir "$1/upper" "$1/work" "$1/root"
mount -t overlay none -o "lowerdir=/,upperdir=$1/upper,workdir=$1/work" "$1/root"
mount -t proc none "$1/root/proc"
mount --bind /dev "$1/root/dev"
cp "$2" "$1/root/skeinmq.deb"
cp "$3" "$1/root/script.sh"
[ -z "$4" ] || cp -r "$4/." "$1/root"
chroot "$1/root" /bin/sh /script.sh
"""
CONTROL = "Package: skeinmq\nVersion: 0.1.0\nArchitecture: all\nMaintainer: none <none@localhost>\nDescription: MQTT broker\n"
MACHINE = """
export DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin:/sbin:/bin
trap 'tail -20 /run/skeinmq.log >&2' EXIT
ip link set lo up
mkdir -p /run/systemd/system
pid() { systemctl show --property=MainPID --value skeinmq; }
dpkg -i /skeinmq.deb
cd /download
"""


def on_a_copy(tmp_path, package, script, files=""):
    """Runs a shell script as root of a copy of this machine in which nothing lasts. `files`: a folder that is copied to its root."""
    place, text = tmp_path / "place", tmp_path / "script.sh"
    place.mkdir()
    text.write_text("set -eux\n" + script)
    done = subprocess.run(["unshare", "--mount", "--net", "--pid", "--kill-child", "/bin/sh", "-c", INSIDE, "sh", place, package, text,
                           files], capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done.stdout + done.stderr[-4000:]
    return done.stdout


def pack(path, source, skeinmqd, skeinmqctl):
    """A package with the scripts, unit and configuration of a source tree. Unlike CPack it needs no build folder."""
    tree, debian = path.with_suffix(".tree"), source / "deploy" / "debian"
    files = {"usr/bin/skeinmqd": skeinmqd, "usr/bin/skeinmqctl": skeinmqctl, "etc/skeinmq/skeinmq.yaml": debian / "skeinmq.yaml",
             "lib/systemd/system/skeinmq.service": source / "deploy" / "systemd" / "skeinmq.service",
             **{f"DEBIAN/{name}": debian / name for name in ("conffiles", "postinst", "prerm", "postrm")}}
    for name, original in files.items():
        (tree / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(original, tree / name)
        (tree / name).chmod(0o755 if name.startswith(("usr/bin/", "DEBIAN/p")) else 0o644)
    (tree / "DEBIAN" / "control").write_text(CONTROL)
    subprocess.run(["dpkg-deb", "-Znone", "--build", tree, path], check=True, capture_output=True)
    shutil.rmtree(tree)
    return path
