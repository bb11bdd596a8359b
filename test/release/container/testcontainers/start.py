"""Starts the image with Testcontainers for Python. testcontainers.check.ts describes the input and the output."""

import sys

from testcontainers.kafka import KafkaContainer

is_kraft = sys.argv[1] == "kraft"
with KafkaContainer("odradek:8.0.0").with_kraft() if is_kraft else KafkaContainer("odradek:0.4.0") as node:
    print("started", node.get_wrapped_container().id, node.get_bootstrap_server(), flush=True)
    sys.stdin.read()
