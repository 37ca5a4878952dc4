{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- $v := .Values }}
{{- $brokers := int $v.brokers.replicas }}
{{- if and (not $v.controllers.separate) (lt $brokers (int $v.controllers.replicas)) }}
{{- fail "brokers.replicas must be at least controllers.replicas, because the first brokers are the controllers" }}
{{- end }}
{{- range $v.brokers.drained }}
{{- if lt (int .) $brokers }}
{{- fail (printf "broker %v stays and may get new partitions, so take it out of brokers.drained" .) }}
{{- end }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "reeve.name" .) }}
{{- range untilStep $brokers (int .spec.replicas) 1 }}
{{- if not (has (toString .) (toStrings $v.brokers.drained)) }}
{{- fail (printf "this would remove broker %d with its replicas; run `reeve kafka drain %d`, and add it to brokers.drained" . .) }}
{{- end }}
{{- end }}
{{- if and (lt (int .spec.replicas) 3) (ge $brokers 3) (not (hasKey $v.config "min.insync.replicas")) }}
{{- fail "min.insync.replicas would become 2, and existing topics may have too few replicas for that; set it in config" }}
{{- end }}
{{- end }}

{{- $both := dict "data" "/var/lib/kafka/data" "settings" (include "reeve-broker.settings" .)
    "voters" (printf "controllers.replicas=%v controllers.separate=%t" $v.controllers.replicas $v.controllers.separate) }}
{{- $pods := merge (dict "root" . "role" "broker" "suffix" "" "pool" $v.brokers
    "serviceAccount" $v.bucket.serviceAccount "variablesSecret" $v.bucket.secret
    "ports" (dict "client" 9092 "controller" 9093 "replication" 9094 "external" 9095 "metrics" 7071)
    "variables" (include "reeve-broker.brokerVariables" .)) $both }}
{{- include "reeve.services" $pods }}
{{- include "reeve.pods" $pods }}
{{- if $v.controllers.separate }}
{{- $ofBrokers := `\n((inter|initial)\.broker|listener\.name\.replication)\..*` }}
{{- include "reeve.pods" (merge (dict "root" . "role" "controller" "suffix" "-controller"
    "pool" $v.controllers "ports" (dict "controller" 9093 "metrics" 7071)
    "settings" (regexReplaceAll $ofBrokers $both.settings "")
    "variables" (include "reeve-broker.controllerVariables" .)) $both) }}
{{- end }}
