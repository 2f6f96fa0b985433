"""Signed JWTs and their keys, and the web server that an authenticator asks."""

import base64
import hashlib
import hmac
import http.server
import json
import subprocess
import threading
import time

SECRET = b"0123456789abcdef0123456789abcdef"
KEY = "a key of more than thirty-two bytes"


def encode(data):
    if not isinstance(data, bytes):
        data = json.dumps(data).encode()
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def hs_token(secret=SECRET, **claims):
    claims = {"sub": "ann", "exp": int(time.time()) + 600, **claims}
    text = encode({"alg": "HS256"}) + "." + encode(claims)
    return text + "." + encode(hmac.new(secret, text.encode(), hashlib.sha256).digest())


class EcKey:
    """A P-256 key made by openssl."""

    def __init__(self, folder, kid):
        self.file, self.kid = folder / f"{kid}.pem", kid
        subprocess.run(["openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", self.file], check=True)

    def jwk(self):
        der = subprocess.run(["openssl", "ec", "-in", self.file, "-pubout", "-outform", "DER"], check=True,
                             capture_output=True).stdout
        return {"kty": "EC", "crv": "P-256", "kid": self.kid, "use": "sig", "x": encode(der[-64:-32]), "y": encode(der[-32:])}

    def token(self, **claims):
        claims = {"sub": "ann", "exp": int(time.time()) + 600, **claims}
        text = encode({"alg": "ES256", "kid": self.kid}) + "." + encode(claims)
        der = subprocess.run(["openssl", "dgst", "-sha256", "-sign", self.file], input=text.encode(), check=True,
                             capture_output=True).stdout
        r_size = der[3]
        r, s = der[4:4 + r_size], der[6 + r_size:]
        return text + "." + encode(b"".join(part.lstrip(b"\0").rjust(32, b"\0") for part in (r, s)))


class Server:
    """A web server whose answer a test sets: answer(request body) -> (status, JSON or bytes)."""

    def __init__(self, answer, tls=None, host="127.0.0.1"):
        self.answer, self.asked, self.lock = answer, [], threading.Lock()
        outer = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

            def do_POST(self):
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                question = json.loads(body) if body else None
                with outer.lock:
                    outer.asked.append((dict(self.headers), question))
                status, data = outer.answer(question)
                data = data if isinstance(data, bytes) else json.dumps(data).encode()
                self.send_response(status)
                self.send_header("Content-Type", "application/json")
                self.send_header("Content-Length", str(len(data)))
                self.end_headers()
                self.wfile.write(data)

            do_GET = do_POST

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer((host, 0), Handler)
        if tls:
            self.server.socket = tls.wrap_socket(self.server.socket, server_side=True)
        self.url = f"http://{host}:{self.server.server_port}/auth"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def close(self):
        self.server.shutdown()
        self.server.server_close()


def token_of(user, **claims):
    def part(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=")
    signed = b".".join(part(json.dumps(each).encode()) for each in ({"alg": "HS256"}, {"sub": user, "exp": 4_000_000_000, **claims}))
    return signed + b"." + part(hmac.digest(KEY.encode(), signed, hashlib.sha256))
