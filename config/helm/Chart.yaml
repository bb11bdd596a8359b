apiVersion: v2
name: odradek
description: A cluster of Odradek, a broker that speaks Apache Kafka's protocol
type: application
# Both are the version of the project.
version: 0.4.0
appVersion: "0.4.0"
# The pod index label needs this version of Kubernetes.
kubeVersion: ">=1.28.0-0"
