"""Asks a node's admin API, and runs skeinmqctl against it."""

import http.client
import json
import os
import subprocess
import urllib.error
import urllib.request

from support.broker import program


def ask(broker, path, method="GET", body=None, token=None, headers=()):
    """Status and answer, decoded if it is JSON."""
    request = urllib.request.Request(broker.admin_url() + path, method=method, data=body.encode() if body is not None else None)
    if token:
        request.add_header("Authorization", f"Bearer {token}")
    for name, value in dict(headers).items():
        request.add_header(name, value)
    try:
        with urllib.request.urlopen(request, timeout=120) as answer:  # a large body takes a busy sanitizer over 30 s
            return answer.status, json.loads(answer.read())
    except urllib.error.HTTPError as refused:
        return refused.code, json.loads(refused.read())


def cluster_of(broker):
    status, cluster = ask(broker, "/api/v1/cluster")
    assert status == 200, cluster
    return cluster


def status_of(broker, token=None):
    """As cluster_of(), but empty while the node starts."""
    assert broker.running(), broker.log()
    try:
        code, status = ask(broker, "/api/v1/cluster", token=token)
    except (OSError, http.client.HTTPException):
        return {}
    return status if code == 200 else {}


def control(*arguments, code=0):
    """Runs `skeinmqctl cluster ...`; returns what it printed, to standard error where it fails."""
    return ctl("cluster", *arguments, code=code)


def ctl_path():
    return os.environ.get("SKEINMQCTL") or program().replace("skeinmqd", "skeinmqctl")


def ctl(*arguments, code=0, stdin=None):
    done = subprocess.run([ctl_path(), *arguments], capture_output=True, text=True, timeout=120, input=stdin)
    assert done.returncode == code, (arguments, done)
    return done.stdout if code == 0 else done.stdout + done.stderr
