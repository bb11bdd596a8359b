{{- if include "odradek.closesPorts" . }}
{{- $values := .Values.networkPolicy | default dict }}
{{- $pods := dict }}
{{- range $component := list "controller" "broker" "rollout" }}
{{- $_ := set $pods $component (dict "podSelector" (dict "matchLabels" (include "odradek.labels" (list $ $component) | fromYaml))) }}
{{- end }}
{{- $release := omit $pods.broker.podSelector.matchLabels "app.kubernetes.io/component" }}
# Closes the ports without a login. Kubernetes always admits the probes of a pod's own machine.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "odradek.name" . | toYaml }}
  labels: {{ toJson $release }}
spec:
  podSelector: { matchLabels: {{ toJson $release }} }
  policyTypes: [Ingress]
  ingress:
    {{- range include "odradek.openPorts" . | fromJsonArray }}
    - ports: [{ port: {{ int . }} }]
    {{- end }}
    - ports: [{ port: 9092 }]
      from: {{ concat (list $pods.controller $pods.broker $pods.rollout) ($values.plaintextFrom | default list) | toJson }}
    # The pod of the rollout stays out: it tries this port to see whether the policy is enforced.
    - ports: [{ port: 9093 }]
      from: {{ list $pods.controller $pods.broker | toJson }}
    - ports: [{ port: 9404 }]
      from: {{ concat (list $pods.rollout) ($values.metricsFrom | default list) | toJson }}
{{- end }}
