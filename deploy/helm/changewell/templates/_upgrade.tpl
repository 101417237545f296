{{/* These templates compare the values with the running StatefulSet. Helm renders them before it changes an object. `lookup`
finds nothing in `helm template` and in a dry run without `=server`, so they are then empty. */}}

{{/* Notes on a change of replicas. Helm cannot see the members, so they may have been removed already. */}}
{{- define "changewell.scalingNotes" -}}
{{- $name := include "changewell.fullname" .root -}}
{{- $namespace := .root.Release.Namespace -}}
{{- $kubectl := printf "kubectl --namespace %s" $namespace -}}
{{- $before := lookup "apps/v1" "StatefulSet" $namespace $name | dig "spec" "replicas" 0 | int -}}
{{- $after := int .root.Values.replicas -}}

{{- if lt $after $before }}
{{- $pods := list }}
{{- range untilStep (sub $before 1 | int) (sub $after 1 | int) -1 }}
{{- $pods = append $pods (printf "%s-%d" $name .) }}
{{- end }}
{{- $losesMajority := le (mul $after 2) $before }}
{{- if $losesMajority }}

WARNING: Going from {{ $before }} pods to {{ $after }} loses the majority, unless you have removed the other members. If they are still
members, remove them before the upgrade. If the upgrade has already run, first return to --set replicas={{ $before }}
{{- else }}

Going from {{ $before }} pods to {{ $after }} keeps the majority of the pods. If the others are still members, remove them, because they count
as failed nodes:
{{- end }}

  {{ $kubectl }} exec {{ $name }}-0 -- node /changewell/dist/app/main.js member remove {{ join " " $pods }} --url {{ .url }}

With authentication, put `env CHANGEWELL_TOKEN=...` before `node`. After the removal and the upgrade, delete the volume claims:

  {{ $kubectl }} delete pvc{{ range $pods }} data-{{ . }}{{ end }}

{{- else if gt $before 0 }}
{{- $pods := list }}
{{- range untilStep $before $after 1 }}
{{- $pod := printf "%s-%d" $name . }}
{{- if lookup "v1" "PersistentVolumeClaim" $namespace (printf "data-%s" $pod) }}{{ $pods = append $pods $pod }}{{ end }}
{{- end }}
{{- if $pods }}

Some new pods start with an existing volume. A member continues with its data. A pod with the volume of a removed member stays
unready, and logs that its claim must be deleted. Only for such a pod, run:
{{ range $pods }}
  {{ $kubectl }} delete pvc/data-{{ . }} pod/{{ . }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Kubernetes refuses another size in volumeClaimTemplates, with a message that names neither the field nor the fix. */}}
{{- define "changewell.checkStorageSize" -}}
{{- $name := include "changewell.fullname" . -}}
{{- $size := include "changewell.string" .Values.storage.size -}}
{{- range lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "volumeClaimTemplates" list -}}
{{- $running := .spec.resources.requests.storage -}}
{{- $before := include "changewell.bytes" $running -}}
{{- $after := include "changewell.bytes" $size -}}
{{- if and (eq .metadata.name "data") $before $after (ne $before $after) -}}
{{- fail (printf "storage.size is %s, but the StatefulSet %s has %s, and Kubernetes cannot change this size. Keep %s, or follow docs/operating/kubernetes.md#enlarge-the-volumes" $size $name $running $running) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Bytes of a quantity, because Kubernetes stores 1024Mi as 1Gi. Empty for other units. */}}
{{- define "changewell.bytes" -}}
{{- $units := dict "M" 1e6 "G" 1e9 "T" 1e12 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- $number := regexFind "^[0-9.]+" . -}}
{{- with get $units (trimPrefix $number .) }}{{ mulf $number . | ceil | int64 }}{{ end -}}
{{- end -}}
