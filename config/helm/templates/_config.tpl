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

{{- /* Sets the keys for the value `listeners` in the dictionary `into`. Kubernetes fills in the variables. */ -}}
{{- define "odradek.listenerKeys" -}}
{{- $bound := list "PLAINTEXT://:9092" -}}
{{- $advertised := list "PLAINTEXT://$(POD_NAME).$(POD_DOMAIN):9092" -}}
{{- $protocols := list "PLAINTEXT:PLAINTEXT" "CONTROLLER:PLAINTEXT" -}}
{{- $ports := list 9092 9404 -}}
{{- range $name, $listener := .listeners -}}
{{- if $listener -}}
{{- $port := int $listener.port -}}
{{- if or (not (regexMatch "^[A-Za-z][A-Za-z0-9_-]*$" $name)) (has (upper $name) (list "PLAINTEXT" "CONTROLLER")) -}}
{{- fail (printf "listeners.%s: a name has letters, digits, - and _, and the chart uses PLAINTEXT and CONTROLLER itself" $name) -}}
{{- else if or (lt $port 1024) (gt $port 65535) (has $port $ports) -}}
{{- fail (printf "listeners.%s.port: it must be a port from 1024 to 65535 that is not 9092, 9404 or that of another listener" $name) -}}
{{- else if not (has $listener.protocol (list "PLAINTEXT" "SSL" "SASL_PLAINTEXT" "SASL_SSL")) -}}
{{- fail (printf "listeners.%s.protocol: it must be SSL, SASL_SSL, SASL_PLAINTEXT or PLAINTEXT" $name) -}}
{{- end -}}
{{- $ports = append $ports $port -}}
{{- $bound = append $bound (printf "%s://:%d" (upper $name) $port) -}}
{{- $advertised = append $advertised (printf "%s://$(POD_NAME).$(POD_DOMAIN):%d" (upper $name) $port) -}}
{{- $protocols = append $protocols (printf "%s:%s" (upper $name) $listener.protocol) -}}
{{- $_ := set $.into "listeners" (join "," $bound) -}}
{{- $_ = set $.into "advertised.listeners" (join "," $advertised) -}}
{{- $_ = set $.into "listener.security.protocol.map" (join "," $protocols) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /* Sets all keys that the values give to the nodes of `role` in the dictionary `into`. */ -}}
{{- define "odradek.keys" -}}
{{- include "odradek.flatten" (dict "values" .root.Values.config "prefix" "" "into" .into) -}}
{{- if eq .role "broker" -}}
{{- include "odradek.listenerKeys" (dict "listeners" .root.Values.listeners "into" .into) -}}
{{- end -}}
{{- include "odradek.flatten" (dict "values" (index .root.Values (printf "%ss" .role)).config "prefix" "" "into" .into) -}}
{{- end -}}

{{- /* Not empty if the chart closes its ports without a login: by default, beside SASL or required client certificates. */ -}}
{{- define "odradek.closesPorts" -}}
{{- $keys := dict -}}
{{- include "odradek.keys" (dict "root" . "role" "broker" "into" $keys) -}}
{{- $hasLogin := contains "SASL_" (get $keys "listener.security.protocol.map" | upper) -}}
{{- range $key, $value := $keys -}}
{{- if and (hasSuffix "ssl.client.auth" $key) (eq $value "required") }}{{ $hasLogin = true }}{{ end -}}
{{- end -}}
{{- $enabled := (.Values.networkPolicy | default dict).enabled -}}
{{- if kindIs "invalid" $enabled | ternary $hasLogin (eq (toString $enabled) "true") }}yes{{ end -}}
{{- end -}}

{{- /* The brokers' ports that everybody may reach, as a list in JSON: all but the chart's own listener without a login. */ -}}
{{- define "odradek.openPorts" -}}
{{- $keys := dict -}}
{{- include "odradek.keys" (dict "root" . "role" "broker" "into" $keys) -}}
{{- $hasLogin := regexMatch "(^|,)PLAINTEXT:S" (get $keys "listener.security.protocol.map" | upper | nospace) -}}
{{- $ports := list -}}
{{- range $listener := get $keys "listeners" | default "PLAINTEXT://:9092" | upper | nospace | splitList "," -}}
{{- if or $hasLogin (not (regexMatch "^PLAINTEXT://.*:9092$" $listener)) -}}
{{- $ports = append $ports (splitList ":" $listener | last | int) -}}
{{- end -}}
{{- end -}}
{{- toJson $ports -}}
{{- end -}}

{{- /* Not empty if pods outside the release can use port 9092. */ -}}
{{- define "odradek.offersFirstPort" -}}
{{- $isOpen := has "9092" (include "odradek.openPorts" . | fromJsonArray | toStrings) -}}
{{- if or $isOpen (not (include "odradek.closesPorts" .)) (.Values.networkPolicy | default dict).plaintextFrom }}yes{{ end -}}
{{- end -}}

{{- /* The ports of a Service for the value `listeners`. The name of a listener need not be a valid name of a port. */ -}}
{{- define "odradek.listenerPorts" -}}
{{- range .Values.listeners }}
{{- with . }}
    - { name: kafka-{{ int .port }}, port: {{ int .port }} }
{{- end }}
{{- end }}
{{- end -}}
