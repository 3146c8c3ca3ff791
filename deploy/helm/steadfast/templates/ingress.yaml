{{- range $port, $ingress := .Values.ingress }}
{{- if $ingress.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "steadfast.fullname" $ }}-{{ $port }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "steadfast.labels" $ | nindent 4 }}
  {{- with $ingress.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $ingress.tlsSecret }}
  tls:
    - secretName: {{ quote . }}
      hosts: [{{ quote $ingress.host }}]
  {{- end }}
  rules:
    - host: {{ required (printf "ingress.%s.host is missing" $port) $ingress.host | quote }}
      http:
        paths:
          - path: {{ $ingress.path | default "" | trimSuffix "/" | default "/" | quote }}
            pathType: Prefix
            backend:
              service:
                name: {{ include "steadfast.fullname" $ }}
                port:
                  name: {{ $port }}
{{- end }}
{{- end }}
