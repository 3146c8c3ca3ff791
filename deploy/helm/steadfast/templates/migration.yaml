{{- $database := include "steadfast.database" . | fromYaml -}}
{{- if and $database.migrate (not (.Values.site | default dict).waits) }}
# Helm runs this before it creates anything else, so the Job cannot use the ConfigMap.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "steadfast.fullname" . }}-migrate
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "steadfast.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    # A Job that has failed stays, with its log.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  {{- if eq .Values.store "cassandra" }}
  # Only one migration may run at a time, so a new pod waits until an evicted one has ended.
  podReplacementPolicy: Failed
  {{- end }}
  activeDeadlineSeconds: {{ $database.migrateDeadlineSeconds | int }}
  template:
    metadata:
      labels:
        {{- include "steadfast.podLabels" (list . "migration" $database.migratePodLabels) | nindent 8 }}
      {{- with mergeOverwrite (dict) (.Values.podAnnotations | default dict) ($database.migratePodAnnotations | default dict) }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "steadfast.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: migrate
          {{- include "steadfast.container" . | nindent 10 }}
          args: [migrate]
          env:
            {{- include "steadfast.databaseVariables" . | nindent 12 }}
            {{- with include "steadfast.coldStoreVariable" . }}
            {{- . | nindent 12 }}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with include "steadfast.sharedVolumeMounts" . | trim }}
          volumeMounts:
            {{- . | nindent 12 }}
          {{- end }}
      {{- with include "steadfast.sharedVolumes" . | trim }}
      volumes:
        {{- . | nindent 8 }}
      {{- end }}
{{- end }}
