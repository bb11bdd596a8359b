"""Connects confluent-kafka with settings given as JSON, and prints the number of brokers, and the topics."""

import json
import sys

from confluent_kafka.admin import AdminClient

metadata = AdminClient(json.loads(sys.argv[1])).list_topics(timeout=30)
print(f"{len(metadata.brokers)} brokers, topics: {','.join(sorted(metadata.topics))}")
