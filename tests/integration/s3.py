"""Buckets for backups: a small server that checks signatures as Amazon documents them, and SeaweedFS where it is installed."""

import base64
import hashlib
import hmac
import http.server
import json
import re
import subprocess
import threading

from mqtt_client import DEADLINE
from support.broker import free_port, server_program, wait_until

KEYS = {"AWS_ACCESS_KEY_ID": "backup", "AWS_SECRET_ACCESS_KEY": "of/the+bucket"}


def is_signed(method, path, headers):
    key_id, scope, names, signature = re.fullmatch(
        r"AWS4-HMAC-SHA256 Credential=(\w+)/(\S+), SignedHeaders=(\S+), Signature=(\w+)", headers["Authorization"]).groups()
    lines = [f"{name}:{headers[name]}" for name in names.split(";")]
    request = "\n".join([method, path, "", *lines, "", names, headers["x-amz-content-sha256"]])
    text = "\n".join(["AWS4-HMAC-SHA256", headers["x-amz-date"], scope, hashlib.sha256(request.encode()).hexdigest()])
    key = f"AWS4{KEYS['AWS_SECRET_ACCESS_KEY']}".encode()
    for part in (*scope.split("/"), text):
        key = hmac.digest(key, part.encode(), "sha256")
    return (key_id, signature) == (KEYS["AWS_ACCESS_KEY_ID"], key.hex())


class SmallS3:
    """Its second PUT fails, as now and then one does. `refuse(method, path, headers)` may give a status and a body."""

    def __init__(self, host="127.0.0.1"):
        objects, puts, outer = {}, [], self
        self.objects, self.refuse = objects, lambda method, path, headers: None

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_GET(self):
                code, body = self.judge(self.rfile.read(int(self.headers.get("Content-Length", 0))))
                self.wfile.write(b"HTTP/1.1 %d -\r\nContent-Length: %d\r\n\r\n%s" % (code, len(body), body))

            do_PUT = do_GET

            def judge(self, body):
                if not is_signed(self.command, self.path, self.headers):
                    return 403, b"<Error><Code>SignatureDoesNotMatch</Code></Error>"
                if refusal := outer.refuse(self.command, self.path, self.headers):
                    return refusal
                if self.headers["Content-MD5"] not in (None, base64.b64encode(hashlib.md5(body).digest()).decode()):
                    return 400, b"<Error><Code>BadDigest</Code></Error>"
                if self.command == "GET":
                    return (200, objects[self.path]) if self.path in objects else (404, b"<Error><Code>NoSuchKey</Code></Error>")
                puts.append(self.path)
                if len(puts) == 2:
                    return 503, b"<Error><Code>SlowDown</Code></Error>"
                objects[self.path] = body
                return 200, b""

        self.server = http.server.ThreadingHTTPServer((host, 0), Handler)
        self.url = f"http://{host}:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def stop(self):
        self.server.shutdown()
        self.server.server_close()


class SeaweedFs:
    """With the bucket `backups`."""

    def __init__(self, folder):
        program = server_program("weed")
        folder.mkdir()
        key_id, secret = KEYS.values()
        (folder / "s3.json").write_text(json.dumps({"identities": [
            {"name": key_id, "credentials": [{"accessKey": key_id, "secretKey": secret}], "actions": ["Admin", "Read", "Write"]}]}))
        ports = {f"{part}.port{kind}": free_port() for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")}
        self.url = f"http://127.0.0.1:{ports['s3.port']}"
        with open(folder / "log", "wb") as log:
            self.process = subprocess.Popen([program, "server", "-s3", "-s3.config=s3.json", "-dir=.", "-ip=127.0.0.1", "-volume.max=30",
                                             *(f"-{name}={port}" for name, port in ports.items())], cwd=folder, stdout=log, stderr=log)
        make = ["curl", "-sf", "-X", "PUT", "--aws-sigv4", "aws:amz:us-east-1:s3", "-u", f"{key_id}:{secret}", f"{self.url}/backups"]
        wait_until(lambda: subprocess.run(make, check=False).returncode == 0, DEADLINE, "the bucket is made")

    def stop(self):
        self.process.kill()
        self.process.wait()
