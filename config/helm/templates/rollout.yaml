{{- $base := include "odradek.name" . }}
{{- $name := printf "%s-rollout" $base }}
{{- $labels := include "odradek.labels" (list . "rollout") }}
{{- $sets := list }}
{{- $pods := list }}
{{- range $role := list "controller" "broker" }}
{{- $sets = append $sets (printf "%s-%s" $base $role) }}
{{- range $index := until (int (index $.Values (printf "%ss" $role)).replicas) }}
{{- $pods = append $pods (printf "%s-%s-%d" $base $role $index) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
rules:
  - { apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: {{ toJson $sets }} }
  - { apiGroups: [""], resources: [pods], verbs: [list] }
  - { apiGroups: [""], resources: [pods], verbs: [delete], resourceNames: {{ toJson $pods }} }
  - { apiGroups: [""], resources: [pods/eviction], verbs: [create], resourceNames: {{ toJson $pods }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }} }
---
# Replaces the outdated pods of both StatefulSets, each when its stop is safe. It runs the image of the nodes,
# so an image that does not start stops no node.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  replicas: 1
  # This value means no deadline: the pod is ready only when the rollout has ended, which may take hours.
  progressDeadlineSeconds: 2147483647
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- include "odradek.texts" . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "odradek.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      containers:
        - name: rollout
          {{- include "odradek.container" . | nindent 10 }}
          {{- $options := list (print "--checksum=" (include "odradek.checksum" .)) }}
          {{- if include "odradek.closesPorts" . }}
          {{- $options = append $options "--closed-port=9093" }}
          {{- end }}
          args: {{ concat (list "container" "roll") $options $sets | toJson }}
          readinessProbe:
            httpGet: { path: /readyz, port: 9404 }
            periodSeconds: 2
            failureThreshold: 1
          resources:
            requests: { cpu: 10m, memory: 64Mi }
            limits: { memory: 256Mi }
