{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- /*
What both charts share. They generate no secret and no id, so the same values always give the same
objects.
*/}}

{{- define "reeve.name" }}
{{- $name := .Values.name | default .Release.Name }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$" $name) }}
{{- fail (printf "%s cannot name a service; set name to at most 40 of a-z, 0-9 and -, beginning with a letter" $name) }}
{{- end }}
{{- $name }}
{{- end }}

{{- define "reeve.domain" }}
{{- include "reeve.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- /* The entries of a mapping in one line. They have no version, because selectors cannot change. */}}
{{- define "reeve.labels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}, app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{- /* Takes the root and the end of the name. */}}
{{- define "reeve.metadata" }}
{{- $root := first . -}}
metadata:
  name: "{{ include "reeve.name" $root }}{{ last . }}"
  namespace: {{ quote $root.Release.Namespace }}
  labels: { {{- include "reeve.labels" $root -}} }
{{- end }}

{{- /*
Takes a mapping and a pattern of the keys that it must not have, and gives lines of a properties
file. Helm would print a large number as 1e+06, and toJson does not.
*/}}
{{- define "reeve.properties" }}
{{- range $key, $value := first . }}
{{- if regexMatch (last $) $key }}
{{- fail (printf "config: the chart decides %s" $key) }}
{{- else if kindIs "string" $value }}
{{ $key }}={{ replace "\\" "\\\\" $value }}
{{- else if not (kindIs "invalid" $value) }}
{{ $key }}={{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Takes the root, the role that serves clients, and the ports by name. */}}
{{- define "reeve.services" }}
{{- $root := .root }}
{{- range (lookup "apps/v1" "StatefulSet" $root.Release.Namespace "").items }}
{{- $labels := .metadata.labels | default dict }}
{{- if and (eq (get $labels "app.kubernetes.io/name") $root.Chart.Name)
    (eq (get $labels "app.kubernetes.io/instance") $root.Release.Name)
    (ne .spec.serviceName (print (include "reeve.name" $root) "-nodes")) }}
{{- fail (printf "name cannot change, because pods with empty volumes would replace %s" .metadata.name) }}
{{- end }}
{{- end }}
---
# A node gets ready only with the others, so its name must exist before.
apiVersion: v1
kind: Service
{{ include "reeve.metadata" (list $root "-nodes") }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { {{- include "reeve.labels" $root -}} }
  ports:
    {{- range $name, $port := .ports }}
    - {name: {{ $name }}, port: {{ $port }}}
    {{- end }}
---
apiVersion: v1
kind: Service
{{ include "reeve.metadata" (list $root "") }}
spec:
  selector: { {{- include "reeve.labels" $root }}, app.kubernetes.io/component: {{ .role }}}
  ports:
    - {name: client, port: {{ .ports.client }}}
{{- if $root.Values.metrics.podMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "reeve.name" $root | quote }}
  namespace: {{ quote $root.Release.Namespace }}
  labels: {{ toJson $root.Values.metrics.podMonitor.labels }}
spec:
  selector:
    matchLabels: { {{- include "reeve.labels" $root -}} }
  podMetricsEndpoints:
    - port: metrics
      # The address of a pod changes at each restart, and its name does not.
      relabelings:
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
{{- end }}
{{- end }}

{{- /*
A StatefulSet and its disruption budget. It takes:

  root, role
  suffix      the end of the name
  pool        the values of these pods
  ports       their numbers by name
  data        where the volume is mounted
  voters      describes who votes
  settings    the configuration file
  variables   further entries of env, as YAML
  serviceAccount, variablesSecret
              optional names: of the pods' account, and of a secret whose keys become variables

A change of the voters could make two majorities, and one of TLS or logins would cut restarted pods
off. So these values are in the template of the claims, which Kubernetes lets no tool change. The
settings are in the pods and not in a ConfigMap, so a refused change reaches no pod.
*/}}
{{- define "reeve.pods" }}
{{- $root := .root }}
{{- $v := $root.Values }}
{{- $name := print (include "reeve.name" $root) .suffix }}
{{- $labels := printf "{%s, app.kubernetes.io/component: %s}" (include "reeve.labels" $root) .role }}
{{- $layout := printf "%s clusterDomain=%s" .voters $v.clusterDomain }}
{{- $security := printf "tls=%t auth=%t" (not (empty $v.tls.secret)) (not (empty $v.auth.secret)) }}
{{- $claim := lookup "v1" "PersistentVolumeClaim" $root.Release.Namespace (printf "data-%s-0" $name) }}
{{- with lookup "apps/v1" "StatefulSet" $root.Release.Namespace $name }}
{{- $claim = first .spec.volumeClaimTemplates }}
{{- $old := dig "metadata" "annotations" "reeve/security" $security $claim }}
{{- if ne $old $security }}
{{- fail (printf "%s runs with %s, and cannot change to %s one pod at a time; uninstall and install it, which keeps the volumes" $name $old $security) }}
{{- end }}
{{- end }}
{{- $old := dig "metadata" "annotations" "reeve/layout" $layout $claim }}
{{- if ne $old $layout }}
{{- fail (printf "the volumes of %s were made with %s, which cannot change to %s" $name $old $layout) }}
{{- end }}
{{- if $v.disruptionBudget.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "reeve.metadata" (list $root .suffix) }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ $labels }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "reeve.metadata" (list $root .suffix) }}
spec:
  serviceName: {{ include "reeve.name" $root }}-nodes
  replicas: {{ .pool.replicas }}
  # No pod gets ready alone, so all start at once. An update still replaces one at a time.
  podManagementPolicy: Parallel
  # Name servers may keep the former address of a pod so long.
  minReadySeconds: 30
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ merge (fromYaml $labels) $v.pods.labels | toJson }}
      annotations: {{ toJson $v.pods.annotations }}
    spec:
      {{- with .serviceAccount }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ $v.pods.terminationGracePeriodSeconds }}
      priorityClassName: {{ quote $v.pods.priorityClassName }}
      securityContext: {{ toJson $v.pods.securityContext }}
      nodeSelector: {{ toJson .pool.nodeSelector }}
      tolerations: {{ toJson .pool.tolerations }}
      {{- with $v.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      {{- if $v.pods.onePerMachine }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{ $labels }}
      {{- end }}
      {{- if $v.zones.enabled }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {{ $labels }}
      {{- end }}
      containers:
        - name: {{ .role }}
          image: "{{ required "set image.repository to where you have pushed the image" $v.image.repository }}:{{ $v.image.tag | default $root.Chart.AppVersion }}"
          imagePullPolicy: {{ $v.image.pullPolicy }}
          # In commands and variables, Kubernetes expands $(NAME), and takes $$ for one $.
          command:
            - bash
            - -c
            - |
              {{- print ($root.Files.Get "secrets.bash") ($root.Files.Get "start.bash") | replace "$" "$$" | trim | nindent 14 }}
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: SETTINGS
              value: |
                {{- trim .settings | replace "$" "$$" | nindent 16 }}
            - {name: NODE_USER, value: {{ quote $v.auth.nodeUser }}}
            - {name: SUPER_USERS, value: {{ join " " $v.auth.superUsers | quote }}}
            {{- with .variables }}{{ trim . | nindent 12 }}{{ end }}
          {{- with .variablesSecret }}
          envFrom: [{secretRef: {name: {{ quote . }}}}]
          {{- end }}
          ports:
            {{- range $name, $port := .ports }}
            - {name: {{ $name }}, containerPort: {{ $port }}}
            {{- end }}
          # Liveness does not depend on other pods, so a lost majority restarts nothing.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            timeoutSeconds: 10
            failureThreshold: 6
          # A start may have much data to check, and a broker first waits for the controllers.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 720
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {{ toJson .pool.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: {{ .data }}}
            - {name: tmp, mountPath: /tmp}
            {{- if $v.tls.secret }}
            - {name: tls, mountPath: /mnt/tls, readOnly: true}
            {{- end }}
            {{- if $v.auth.secret }}
            - {name: auth, mountPath: /mnt/auth, readOnly: true}
            {{- end }}
      volumes:
        - name: tmp
          emptyDir: {medium: Memory}
        {{- range $kind := list "tls" "auth" }}
        {{- with (index $v $kind).secret }}
        - name: {{ $kind }}
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        annotations:
          reeve/layout: {{ $layout }}
          reeve/security: {{ $security }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .pool.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .pool.storage.size }}}
{{- end }}
