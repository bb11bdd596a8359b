apiVersion: v2
name: odradek
description: A cluster of Odradek, a broker that speaks Apache Kafka's protocol
type: application
# Both are the version of the project.
version: 0.1.0
appVersion: "0.1.0"
# For the label with the index of a pod.
kubeVersion: ">=1.28.0-0"
