{{- if and (eq .Values.store "postgres") .Values.podDisruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "steadfast.metadata" . | nindent 2 }}
spec:
  maxUnavailable: {{ .Values.podDisruptionBudget.maxUnavailable }}
  # While the database is away, no pod is ready. That must not block the drain of a machine.
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- if (.Values.site | default dict).name }}
  # The pods of a site that waits are never ready, and must not block a drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- end }}
  selector:
    matchLabels:
      {{- include "steadfast.selector" . | nindent 6 }}
{{- end }}
