"""Logs in with confluent-kafka, sends a record and reads it. Arguments: bootstrap mechanism user password topic.

With OAUTHBEARER the password is the token. One more argument, the file of a certificate authority, turns TLS on.
"""

import sys
import time

from confluent_kafka import Consumer, Producer

bootstrap, mechanism, user, password, topic, *authority = sys.argv[1:]
login = {
    "bootstrap.servers": bootstrap,
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": mechanism,
    "sasl.username": user,
    "sasl.password": password,
}
if any(authority):
    login.update({"security.protocol": "SASL_SSL", "ssl.ca.location": authority[0]})
if mechanism == "OAUTHBEARER":
    del login["sasl.username"], login["sasl.password"]
    login["oauth_cb"] = lambda _config: (password, time.time() + 300)
errors = []
producer = Producer({**login, "message.timeout.ms": 5000, "error_cb": errors.append})
producer.produce(topic, value=f"{user} by {mechanism}")
if producer.flush(10) > 0 or errors:
    print("error", errors[0].name() if errors else "none")
    sys.exit(0)
consumer = Consumer({**login, "group.id": f"{user}-{mechanism}", "auto.offset.reset": "earliest"})
consumer.subscribe([topic])
while True:
    message = consumer.poll(30)
    if message is None or message.error():
        print("error", message and message.error())
        break
    if message.value().decode() == f"{user} by {mechanism}":
        print("ok")
        break
consumer.close()
