"""The fixture `kafka`: a cluster for all tests of a session. Usage: pytest, with odradek on the PATH."""

import json
import os
import subprocess
import urllib.error
import urllib.request

import pytest


class Cluster:
    def __init__(self, line):
        described = json.loads(line)
        self.settings = described["clientSettings"]["librdkafka"]
        self.control_url = described["controlUrl"]

    def call(self, method, **fields):
        """Calls a method, such as call("leaderOf", topic="orders") or call("nodes/1/kill")."""
        body, headers = json.dumps(fields).encode(), {"Content-Type": "application/json"}
        try:
            with urllib.request.urlopen(urllib.request.Request(f"{self.control_url}/{method}", body, headers)) as answer:
                return json.load(answer)
        except urllib.error.HTTPError as error:
            raise RuntimeError(error.read().decode()) from None


@pytest.fixture(scope="session")
def kafka():
    # Under `odradek dev -- pytest` there is a cluster already.
    if "ODRADEK_CLUSTER" in os.environ:
        yield Cluster(os.environ["ODRADEK_CLUSTER"])
        return
    command = ["odradek", "dev", "--port", "0", "--topic", "orders"]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        yield Cluster(process.stdout.readline())
        process.terminate()
