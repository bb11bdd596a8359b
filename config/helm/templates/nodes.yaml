{{- if not (has (int .Values.controllers.replicas) (list 1 3 5 7 9)) }}
{{- fail "controllers.replicas: it must be odd, and at most 9" }}
{{- end }}
{{- range $role := list "controller" "broker" }}
{{- $name := printf "%s-%s" (include "odradek.name" $) $role }}
{{- $labels := include "odradek.labels" (list $ $role) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
data:
  server.properties: {{- $.Files.Get (printf "files/%s.properties" $role) | toYaml | indent 1 }}
---
# The address of each node. A quorum forms before its nodes are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- $labels | nindent 4 }}
  ports:
    - { name: kafka, port: {{ eq $role "broker" | ternary 9092 9093 }} }
    - { name: metrics, port: 9404 }
    {{- if eq $role "broker" }}
    {{- include "odradek.listenerPorts" $ }}
    {{- end }}
---
# Stop one node at a time, for upgrades of both the chart and the machines.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- $labels | nindent 6 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
  annotations:
    checksum/nodes: {{ include "odradek.checksum" $ | quote }}
spec:
  {{- include "odradek.nodes" (list $ $role) }}
{{- end }}
---
# The bootstrap address of clients in the Kubernetes cluster.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "odradek.name" . | toYaml }}
  labels:
    app.kubernetes.io/name: odradek
    app.kubernetes.io/instance: {{ quote .Release.Name }}
spec:
  selector: {{- include "odradek.labels" (list . "broker") | nindent 4 }}
  ports:
    {{- if or (include "odradek.offersFirstPort" .) (not (include "odradek.listenerPorts" .)) }}
    - { name: kafka, port: 9092 }
    {{- end }}
    {{- include "odradek.listenerPorts" . }}
