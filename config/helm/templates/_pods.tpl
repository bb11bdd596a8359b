{{- /* A map whose values are all text, as labels and annotations need them. `--set` makes numbers and booleans. */ -}}
{{- define "odradek.texts" -}}
{{- $texts := dict -}}
{{- include "odradek.flatten" (dict "values" . "prefix" "" "into" $texts) -}}
{{- toYaml $texts -}}
{{- end -}}

{{- /* The fields that all pods have in common. */ -}}
{{- define "odradek.pod" -}}
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- with .Values.nodeSelector }}
nodeSelector: {{- include "odradek.texts" . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- /* The fields that all containers have in common. */ -}}
{{- define "odradek.container" -}}
image: {{ printf "%s:%v" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end -}}

{{- /* Changes with everything that a rollout must apply, or wait for. */ -}}
{{- define "odradek.checksum" -}}
{{- print (include "odradek.nodes" (list . "controller")) (include "odradek.nodes" (list . "broker")) | sha256sum -}}
{{- end -}}

{{- /* The spec of a StatefulSet. Takes the list of the root and the role. */ -}}
{{- define "odradek.nodes" -}}
{{- $root := first . }}
{{- $role := last . }}
{{- $labels := include "odradek.labels" . }}
{{- $nodes := index $root.Values (printf "%ss" $role) }}
{{- $name := printf "%s-%s" (include "odradek.name" $root) $role }}
{{- $secrets := $root.Values.secrets | default list | toStrings | uniq }}
{{- $config := dict }}
{{- include "odradek.keys" (dict "root" $root "role" $role "into" $config) }}
{{- include "odradek.refuseTopicKeys" $config }}
  replicas: {{ $nodes.replicas }}
  serviceName: {{ $name }}
  # No controller is ready before a majority runs, so pods start in parallel.
  podManagementPolicy: Parallel
  # The pod of rollout.yaml replaces outdated pods. The null removes the default of the other strategy.
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
      annotations:
        checksum/properties: {{ $root.Files.Get (printf "files/%s.properties" $role) | sha256sum }}
        {{- with $root.Values.podAnnotations }}
        {{- include "odradek.texts" . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "odradek.pod" $root | nindent 6 }}
      terminationGracePeriodSeconds: {{ $root.Values.stopSeconds }}
      automountServiceAccountToken: false
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- $labels | nindent 14 }}
      {{- $formats := or (eq $role "broker") (include "odradek.formatsControllers" $root) }}
      {{- range $step := empty $formats | ternary (list "node") (list "format" "node") }}
      {{ eq $step "format" | ternary "initContainers" "containers" }}:
        - name: {{ $step }}
          {{- include "odradek.container" $root | nindent 10 }}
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
              value: {{ include "odradek.clusterId" $root | quote }}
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
              value: {{ printf "%s.%s.svc" $name $root.Release.Namespace }}
            - name: CONTROLLER_VOTERS
              value: {{ include "odradek.voters" $root }}
          {{- if eq $step "node" }}
          ports:
            - { name: kafka, containerPort: {{ eq $role "broker" | ternary 9092 9093 }} }
            - { name: metrics, containerPort: 9404 }
          # The bootstrap Service has only ready pods, so a partition without a leader must not make its brokers unready.
          readinessProbe:
            httpGet: { path: /readyz/clients, port: metrics }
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
          volumeMounts:
            - { name: data, mountPath: /var/lib/odradek }
            - { name: properties, mountPath: /etc/odradek/server.properties, subPath: server.properties }
            - { name: temporary, mountPath: /tmp }
            {{- range $index, $secret := $secrets }}
            - { name: secret-{{ $index }}, mountPath: {{ print "/etc/odradek/secrets/" $secret | quote }}, readOnly: true }
            {{- end }}
      {{- end }}
      volumes:
        - name: properties
          configMap: { name: {{ $name }} }
        - name: temporary
          emptyDir: {}
        {{- /* The name of a Secret may have dots and 253 characters, which that of a volume may not. */}}
        {{- range $index, $secret := $secrets }}
        - name: secret-{{ $index }}
          secret: { secretName: {{ quote $secret }} }
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $nodes.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $nodes.storage }}
{{- end -}}
