{{/* The configuration file. It does not use toToml, which writes the integers of a values file as floats. */}}
{{- define "steadfast.config" -}}
{{- $config := deepCopy (.Values.config | default dict) -}}
{{- include "steadfast.checkConfig" $config -}}

{{- with .Values.ingress.ui -}}
{{- $path := .path | default "" | trimSuffix "/" -}}
{{- if and .enabled $path -}}
{{- $_ := merge $config (dict "ui-public-path" $path) -}}
{{- end -}}
{{- if and .enabled (not (hasKey $config "ui-url")) -}}
{{- $_ := set $config "ui-url" (printf "%s://%s%s" (empty .tlsSecret | ternary "http" "https") .host $path) -}}
{{- end -}}
{{- end -}}

{{- /* Nexus handlers report to the Service, because a pod may be gone by then. With TLS, the certificate names the host. */ -}}
{{- if not .Values.tls.existingSecret -}}
{{- $url := printf "http://%s:7243/namespaces/{{.NamespaceName}}/nexus/callback" (include "steadfast.host" .) -}}
{{- $_ := merge $config (dict "dynamic-config-value" (dict "component.nexusoperations.callback.endpoint.template" $url)) -}}
{{- end -}}

{{- /* `helm upgrade --reuse-values` may have no value. 60 is the server's own default. */ -}}
{{- if and (hasKey .Values "drainSeconds") (ne (int .Values.drainSeconds) 60) -}}
{{- $_ := merge $config (dict "dynamic-config-value" (dict "functions.drainTimeout" (printf "%ds" (int .Values.drainSeconds)))) -}}
{{- end -}}

{{- range $key, $value := $config }}
{{- if and (not (kindIs "map" $value)) (not (kindIs "invalid" $value)) }}
{{ $key }} = {{ toJson $value }}
{{- else if $value }}
{{ $key }} = [
{{- range $name, $entry := $value }}
  {{ printf "%s=%v" $name (eq $key "dynamic-config-value" | ternary (toJson $entry) $entry) | toJson }},
{{- end }}
]
{{- end }}
{{- end }}
{{- end -}}

{{- define "steadfast.checkConfig" -}}
{{- $own := list "store" "db-filename" "in-memory" "ip" "port" "http-port" "ui-port" "metrics-port" "cluster-port" "cluster-address" "cluster-name" "site" "other-site" "auth" "allow-anyone-full-access" "admin-password" "admin-key" "tls-cert-file" "tls-key-file" "tls-client-ca-file" "tls-client-cert-optional" -}}
{{- $secret := list "oidc-client-secret" "alert-ping" "alert-webhook" "alert-webhook-secret" "alert-smtp-password" -}}
{{- range $key, $_ := . -}}
{{- if has $key $own -}}
{{- fail (printf "config.%s: the chart sets this itself; see values.yaml" $key) -}}
{{- else if has $key $secret -}}
{{- fail (printf "config.%s: a ConfigMap must have no secret; set STEADFAST_%s from a Secret with extraEnv" $key (upper $key | replace "-" "_")) -}}
{{- end -}}
{{- end -}}
{{- end -}}
