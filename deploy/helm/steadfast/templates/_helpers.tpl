{{/* It leaves room for suffixes such as -migrate. */}}
{{- define "steadfast.fullname" -}}
{{- $name := ternary .Release.Name (printf "%s-steadfast" .Release.Name) (contains "steadfast" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | trunc 55 | trimSuffix "-" -}}
{{- end -}}

{{- define "steadfast.releaseLabels" -}}
app.kubernetes.io/name: steadfast
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{/* Selects the servers, and not the pod of the migration. */}}
{{- define "steadfast.selector" -}}
{{ include "steadfast.releaseLabels" . }}
app.kubernetes.io/component: server
{{- end -}}

{{- define "steadfast.labels" -}}
{{ include "steadfast.releaseLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* Takes a list: the context, the component, and labels for it alone. No value replaces a label that selectors use. */}}
{{- define "steadfast.podLabels" -}}
{{- $root := index . 0 -}}
{{- $selected := set (include "steadfast.releaseLabels" $root | fromYaml) "app.kubernetes.io/component" (index . 1) -}}
{{- $labels := include "steadfast.labels" $root | fromYaml -}}
{{- mergeOverwrite $labels ($root.Values.podLabels | default dict) (index . 2 | default dict) $selected | toYaml -}}
{{- end -}}

{{- define "steadfast.metadata" -}}
name: {{ include "steadfast.fullname" . }}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "steadfast.labels" . | nindent 2 }}
{{- end -}}

{{- define "steadfast.scheme" -}}
{{ if .Values.tls.existingSecret }}https{{ else }}http{{ end }}
{{- end -}}

{{- define "steadfast.host" -}}
{{ include "steadfast.fullname" . }}.{{ .Release.Namespace }}.svc
{{- end -}}

{{/* What the pods of the servers and of the migration share. */}}
{{- define "steadfast.pod" -}}
automountServiceAccountToken: false
# A Service called steadfast would set STEADFAST_PORT.
enableServiceLinks: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $field := list "serviceAccountName" "priorityClassName" "imagePullSecrets" "nodeSelector" "affinity" "tolerations" }}
{{- with get $.Values $field }}
{{ toYaml (dict $field .) }}
{{- end }}
{{- end }}
{{- if or .Values.sidecars .Values.initContainers }}
initContainers:
  {{- include "steadfast.initContainers" . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* As an init container that restarts, a sidecar starts before the server, outlasts its drain, and lets a Job end. */}}
{{- define "steadfast.initContainers" -}}
{{- $containers := list -}}
{{- range .Values.sidecars -}}
{{- $containers = append $containers (set (deepCopy .) "restartPolicy" "Always") -}}
{{- end -}}
{{- $containers = concat $containers (deepCopy (.Values.initContainers | default list)) -}}
{{- range $containers -}}
{{- if not (hasKey . "securityContext") -}}
{{- $_ := set . "securityContext" $.Values.securityContext -}}
{{- end -}}
{{- end -}}
{{- toYaml $containers -}}
{{- end -}}

{{/* What their containers share. */}}
{{- define "steadfast.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
# So `kubectl describe pod` shows the line that names a wrong setting.
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  {{- toYaml .Values.securityContext | nindent 2 }}
resources:
  {{- toYaml .Values.resources | nindent 2 }}
{{- $sources := .Values.extraEnvFrom | default list }}
{{- with (.Values.coldStore | default dict).existingSecret }}
{{- $sources = append $sources (dict "secretRef" (dict "name" .)) }}
{{- end }}
{{- with $sources }}
envFrom:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* With it, the migration also creates the pack index. */}}
{{- define "steadfast.coldStoreVariable" -}}
{{- with (.Values.coldStore | default dict).urls -}}
- name: STEADFAST_COLD_STORE
  value: {{ join "," . | quote }}
{{- end -}}
{{- end -}}

{{/* A variable from a Secret. Takes a list: the variable, the Secret and its key. */}}
{{- define "steadfast.secretVariable" -}}
- name: {{ index . 0 }}
  valueFrom:
    secretKeyRef:
      name: {{ index . 1 | quote }}
      key: {{ index . 2 | quote }}
{{- end -}}
