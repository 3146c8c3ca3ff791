{{/* The values of a cluster's database: those under `postgres` or `cassandra`. Empty for SQLite. */}}
{{- define "steadfast.database" -}}
{{- if ne .Values.store "sqlite" -}}
{{- $missing := printf "the values under %s are missing; upgrade with --reset-then-reuse-values" .Values.store -}}
{{- get .Values .Values.store | required $missing | toYaml -}}
{{- end -}}
{{- end -}}

{{- define "steadfast.databaseVariables" -}}
{{- $database := include "steadfast.database" . | fromYaml -}}
{{ include "steadfast.secretVariable" (list "STEADFAST_STORE" $database.existingSecret $database.urlKey) }}
{{- with $database.passwordSecret }}
{{ include "steadfast.secretVariable" (list "CASSANDRA_PASSWORD" . $database.passwordKey) }}
{{- end }}
{{- end -}}

{{/* The volumes of both the servers and the migration. */}}
{{- define "steadfast.sharedVolumes" -}}
{{- with (include "steadfast.database" . | fromYaml).filesSecret }}
- name: cassandra-files
  secret:
    secretName: {{ quote . }}
    defaultMode: 288 # 0440
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "steadfast.sharedVolumeMounts" -}}
{{- if (include "steadfast.database" . | fromYaml).filesSecret }}
- {name: cassandra-files, mountPath: /etc/steadfast/cassandra, readOnly: true}
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end -}}
