{{- define "odradek.clusterId" -}}
{{- .Values.clusterId | default (printf "%s/%s" .Release.Namespace .Release.Name | sha256sum | trunc 22) -}}
{{- end -}}

{{- define "odradek.voters" -}}
{{- range $index := until (int .Values.controllers.replicas) -}}
{{- if $index }},{{ end -}}
{{- printf "100%d@%s-controller-%d.%s-controller.%s.svc:9093" $index $.Release.Name $index $.Release.Name $.Release.Namespace -}}
{{- end -}}
{{- end -}}

{{- /* Not empty if controllers format an empty volume. */ -}}
{{- define "odradek.formatsControllers" -}}
{{- $format := .Values.controllers.format -}}
{{- if kindIs "invalid" $format | ternary .Release.IsInstall (eq (toString $format) "true") }}yes{{ end -}}
{{- end -}}
