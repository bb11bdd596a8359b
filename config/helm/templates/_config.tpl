{{- /*
Sets the keys of `values` in the dictionary `into`, as text. `--set config.num.partitions=6` makes nested maps: their
names are joined again, and they count more than a flat key of the same name. A null removes the key.
*/ -}}
{{- define "odradek.flatten" -}}
{{- range $key, $value := .values -}}
{{- $name := print $.prefix $key -}}
{{- if kindIs "invalid" $value -}}
{{- $_ := unset $.into $name -}}
{{- else if kindIs "slice" $value -}}
{{- $_ := set $.into $name (join "," $value) -}}
{{- else if not (kindIs "map" $value) -}}
{{- $_ := set $.into $name (kindIs "float64" $value | ternary (toJson $value) (toString $value)) -}}
{{- end -}}
{{- end -}}
{{- range $key, $value := .values -}}
{{- if kindIs "map" $value -}}
{{- include "odradek.flatten" (dict "values" $value "prefix" (print $.prefix $key ".") "into" $.into) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /* No node starts with the key of a topic. These are the ones that are often mistaken for keys of a broker. */ -}}
{{- define "odradek.refuseTopicKeys" -}}
{{- $ofBrokers := dict "retention.ms" "log.retention.ms" "retention.bytes" "log.retention.bytes" "cleanup.policy" "log.cleanup.policy" "segment.bytes" "log.segment.bytes" "segment.ms" "log.roll.ms" "max.message.bytes" "message.max.bytes" -}}
{{- range $key, $value := . -}}
{{- if hasKey $ofBrokers $key -}}
{{- fail (printf "config: %s is a key of topics, and no node would start with it. Use %s" $key (get $ofBrokers $key)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
