"""What tests/rehearse.sh has published is signed, and can be installed from its registry."""

import json
import os
import pathlib
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterator

import pytest
import yaml
from api import ROOT, until
from load import Load
from release import CHART, LOSSES, Release
from support.terminal import blocks, chapter

sys.path.append(str(ROOT / "tests/helm"))
from debian_package import MACHINE, on_a_copy  # noqa: E402

pytestmark = pytest.mark.only_if("REHEARSAL" in os.environ)  # tests/rehearse.sh runs these

REHEARSAL = pathlib.Path(os.environ.get("REHEARSAL", "/nonexistent"))
REGISTRY = "127.0.0.1:5000/iot"
VERSION = yaml.safe_load((CHART / "Chart.yaml").read_text())["version"]
BY_KEY = ("--key", REHEARSAL / "cosign.pub", "--insecure-ignore-tlog")


def run(*command: object, folder: pathlib.Path = REHEARSAL) -> subprocess.CompletedProcess:
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, env={**os.environ, "HOME": str(REHEARSAL)})


def output_of(*command: object, folder: pathlib.Path = REHEARSAL) -> str:
    done = run(*command, folder=folder)
    assert done.returncode == 0, done
    return done.stdout


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Iterator[pathlib.Path]:
    """Serves the registry again, now on the loopback of the kubelet. Yields what a user downloads."""
    with subprocess.Popen(["docker-registry", "serve", REHEARSAL / "registry.yaml"], stdout=subprocess.DEVNULL,
                          stderr=subprocess.DEVNULL) as registry:
        try:
            folder = tmp_path_factory.mktemp("download")
            until(lambda: run("oras", "pull", "--plain-http", f"{REGISTRY}/skeinmq-files:{VERSION}", folder=folder).returncode == 0,
                  "the registry has the files")
            yield folder
        finally:
            registry.kill()


@pytest.mark.parametrize("repository", ["skeinmq", "charts/skeinmq", "skeinmq-files"])
def test_what_is_in_the_registry_is_signed_by_the_key(files: pathlib.Path, repository: str, tmp_path: pathlib.Path) -> None:
    reference = f"{REGISTRY}/{repository}:{VERSION}"
    output_of("cosign", "verify", *BY_KEY, reference)
    output_of("env", "COSIGN_PASSWORD=other", "cosign", "generate-key-pair", folder=tmp_path)
    assert run("cosign", "verify", "--key", tmp_path / "cosign.pub", "--insecure-ignore-tlog", reference).returncode != 0


def test_the_signed_checksums_cover_package_archive_chart_and_list_of_contents(files: pathlib.Path) -> None:
    output_of("cosign", "verify-blob", *BY_KEY, "--bundle", "SHA256SUMS.sigstore.json", "SHA256SUMS", folder=files)
    checked = output_of("sha256sum", "--check", "--ignore-missing", "SHA256SUMS", folder=files)
    for pattern in (f"skeinmq_{VERSION}_*.deb", f"skeinmq-{VERSION}-linux-*.tar.gz", f"skeinmq-chart-{VERSION}.tgz", "*.spdx.json"):
        (file,) = files.glob(pattern)
        assert f"{file.name}: OK" in checked


def test_the_user_of_the_checkout_can_read_every_file_of_the_release() -> None:
    clone = REHEARSAL / "clone"
    assert clone.stat().st_uid != 0
    done = subprocess.run("sha256sum build/dist/*", shell=True, cwd=clone, user=clone.stat().st_uid, group=clone.stat().st_gid,
                          extra_groups=[], capture_output=True, text=True)
    assert done.returncode == 0 and "SHA256SUMS.sigstore.json" in done.stdout, done


def test_trivy_recognises_the_system_and_the_libraries_of_the_image(files: pathlib.Path) -> None:
    report = json.loads(output_of("trivy", "image", "--image-src=remote", "--insecure", "--format=cyclonedx", "--offline-scan",
                                  "--skip-version-check", "--disable-telemetry", f"{REGISTRY}/skeinmq:{VERSION}"))
    (system,) = [each for each in report["components"] if each["type"] == "operating-system"]
    assert system["name"] in ("debian", "ubuntu")
    (library,) = [each for each in report["components"] if each["name"].startswith("libssl3")]
    assert {"name": "aquasecurity:trivy:SrcName", "value": "openssl"} in library["properties"], "advisories name the source package"


def test_the_archive_runs(files: pathlib.Path, tmp_path: pathlib.Path) -> None:
    output_of("tar", "xf", *files.glob("*-linux-*.tar.gz"), folder=tmp_path)
    assert output_of(*tmp_path.glob("*/bin/skeinmqd"), "--version").startswith(f"skeinmqd {VERSION} ")


def test_the_package_keeps_a_session_through_a_restart(files: pathlib.Path, tmp_path: pathlib.Path) -> None:
    for name in ("download", "usr/sbin"):
        (tmp_path / "files" / name).mkdir(parents=True)
    shutil.copy(ROOT / "tests/helm/standin/systemctl", tmp_path / "files/usr/sbin")
    said = on_a_copy(tmp_path, *files.glob("*.deb"), MACHINE + """
until skeinmqctl cluster ready; do sleep 0.1; done
mosquitto_sub -c -i device -q 1 -t orders -E
mosquitto_pub -q 1 -t orders -m kept
systemctl restart skeinmq
until skeinmqctl cluster ready; do sleep 0.1; done
mosquitto_sub -c -i device -q 1 -t other -C 1 -W 60
dpkg -L skeinmq
""", tmp_path / "files")
    assert "\nkept\n" in said and "/usr/share/man/man8/skeinmqd.8.gz" in said


def test_the_helm_command_of_the_readme_installs_it_and_sessions_outlast_a_restart(files: pathlib.Path, release: Release) -> None:
    (command,) = [text for text, _ in blocks(chapter(ROOT / "README.md", "Install with Helm")) if text.startswith("helm ")]
    command = command.replace("registry.example/iot", REGISTRY).replace("./helm", str(REHEARSAL / "clone/helm"))
    release.helm(*shlex.split(command)[1:], "--set=resources.requests.cpu=100m")
    release.settle()
    release.load = Load(release.address(), release.secret("auth", "password"))
    release.helm("upgrade", "mq", f"oci://{REGISTRY}/charts/skeinmq", f"--version={VERSION}", "--plain-http",
                 "--set=resources.requests.cpu=100m")
    release.delete(0, 1, 2)
    release.settle()
    assert {pod["spec"]["containers"][0]["image"] for pod in release.pods().values()} == {f"{REGISTRY}/skeinmq:{VERSION}"}
    figures = release.load.finish()
    assert figures["queued"] and not any(figures[name] for name in LOSSES), figures
