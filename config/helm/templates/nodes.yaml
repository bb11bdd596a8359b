{{- if not (has (int .Values.controllers.replicas) (list 1 3 5 7 9)) }}
{{- fail "controllers.replicas: it must be odd, and at most 9" }}
{{- end }}
{{- $config := dict }}
{{- include "odradek.flatten" (dict "values" .Values.config "prefix" "" "into" $config) }}
{{- include "odradek.refuseTopicKeys" $config }}
{{- range $role := list "controller" "broker" }}
{{- $nodes := index $.Values (printf "%ss" $role) }}
{{- $name := printf "%s-%s" $.Release.Name $role }}
{{- $labels := dict "app.kubernetes.io/name" "odradek" "app.kubernetes.io/instance" $.Release.Name "app.kubernetes.io/component" $role }}
{{- $properties := $.Files.Get (printf "files/%s.properties" $role) }}
{{- $port := eq $role "broker" | ternary 9092 9093 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- toYaml $labels | nindent 4 }}
data:
  server.properties: {{- $properties | toYaml | indent 1 }}
---
# The address of each node. A quorum forms before its nodes are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- toYaml $labels | nindent 4 }}
  ports:
    - { name: kafka, port: {{ $port }} }
    - { name: metrics, port: 9404 }
---
# Stop one node at a time, for upgrades of both the chart and the machines.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- toYaml $labels | nindent 6 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  replicas: {{ $nodes.replicas }}
  serviceName: {{ $name }}
  # No controller is ready before a majority runs, so pods start in parallel. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- toYaml $labels | nindent 6 }}
  template:
    metadata:
      labels: {{- toYaml $labels | nindent 8 }}
      annotations:
        checksum/properties: {{ sha256sum $properties }}
        {{- with $.Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      terminationGracePeriodSeconds: {{ $.Values.stopSeconds }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- toYaml $labels | nindent 14 }}
      {{- with $.Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $.Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- $formats := or (eq $role "broker") (include "odradek.formatsControllers" $) }}
      {{- range $step := empty $formats | ternary (list "node") (list "format" "node") }}
      {{ eq $step "format" | ternary "initContainers" "containers" }}:
        - name: {{ $step }}
          image: "{{ $.Values.image.repository }}:{{ $.Values.image.tag | default $.Chart.AppVersion }}"
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          args:
            {{- if eq $step "format" }}
            # A controller asks the other controllers first, and does not format if they know it.
            - container
            - format
            {{- else }}
            - server
            - start
            - /etc/odradek/server.properties
            {{- end }}
            {{- range $key, $value := $config }}
            - {{ printf "--override=%s=%s" $key $value | quote }}
            {{- end }}
          env:
            {{- if eq $step "format" }}
            - name: CLUSTER_ID
              value: {{ include "odradek.clusterId" $ | quote }}
            {{- if and (eq $role "controller") (eq (toString $nodes.format) "true") }}
            - name: ODRADEK_FORMAT
              value: always
            {{- end }}
            {{- end }}
            - name: POD_INDEX
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_DOMAIN
              value: {{ printf "%s.%s.svc" $name $.Release.Namespace }}
            - name: CONTROLLER_VOTERS
              value: {{ include "odradek.voters" $ }}
          {{- if eq $step "node" }}
          ports:
            - { name: kafka, containerPort: {{ $port }} }
            - { name: metrics, containerPort: 9404 }
          # Ready: serving, and each replica has been in sync since the start. An update waits for it before the next node.
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 5
          # After a crash, log recovery may take a long time before the node answers.
          startupProbe:
            httpGet: { path: /healthz, port: metrics }
            periodSeconds: 5
            failureThreshold: 720
          livenessProbe:
            httpGet: { path: /healthz, port: metrics }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          {{- end }}
          resources: {{- toYaml $nodes.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/odradek }
            - { name: properties, mountPath: /etc/odradek/server.properties, subPath: server.properties }
            - { name: temporary, mountPath: /tmp }
            {{- range $.Values.secrets }}
            - { name: "secret-{{ . }}", mountPath: "/etc/odradek/secrets/{{ . }}", readOnly: true }
            {{- end }}
      {{- end }}
      volumes:
        - name: properties
          configMap: { name: {{ $name }} }
        - name: temporary
          emptyDir: {}
        {{- range $.Values.secrets }}
        - name: "secret-{{ . }}"
          secret: { secretName: {{ . }} }
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $nodes.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $nodes.storage }}
{{- end }}
---
# The bootstrap address of clients in the Kubernetes cluster.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels:
    app.kubernetes.io/name: odradek
    app.kubernetes.io/instance: {{ .Release.Name }}
spec:
  selector:
    app.kubernetes.io/name: odradek
    app.kubernetes.io/instance: {{ .Release.Name }}
    app.kubernetes.io/component: broker
  ports:
    - { name: kafka, port: 9092 }
