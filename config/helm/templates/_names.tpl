{{- /*
The beginning of all names, and the name of the bootstrap Service. The name of a release may have dots, begin with a digit,
and have 53 characters. That of a Service may not, and a pod's label needs room for "-controller-" and a hash of 10.
*/ -}}
{{- define "odradek.name" -}}
{{- if regexMatch "^[a-z][a-z0-9-]{0,40}$" .Release.Name -}}
{{- .Release.Name -}}
{{- else -}}
{{- printf "odradek-%s-%s" (.Release.Name | replace "." "-" | trunc 26) (sha256sum .Release.Name | trunc 6) -}}
{{- end -}}
{{- end -}}

{{- /* Takes the list of the root and the component. */ -}}
{{- define "odradek.labels" -}}
{{- toYaml (dict "app.kubernetes.io/name" "odradek" "app.kubernetes.io/instance" (first .).Release.Name "app.kubernetes.io/component" (last .)) -}}
{{- end -}}

{{- define "odradek.clusterId" -}}
{{- .Values.clusterId | default (printf "%s/%s" .Release.Namespace .Release.Name | sha256sum | trunc 22) -}}
{{- end -}}

{{- define "odradek.voters" -}}
{{- $name := include "odradek.name" . -}}
{{- range $index := until (int .Values.controllers.replicas) -}}
{{- if $index }},{{ end -}}
{{- printf "100%d@%s-controller-%d.%s-controller.%s.svc:9093" $index $name $index $name $.Release.Namespace -}}
{{- end -}}
{{- end -}}

{{- /* Not empty if controllers format an empty volume. */ -}}
{{- define "odradek.formatsControllers" -}}
{{- $format := .Values.controllers.format -}}
{{- if kindIs "invalid" $format | ternary .Release.IsInstall (eq (toString $format) "true") }}yes{{ end -}}
{{- end -}}
