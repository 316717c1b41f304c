apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: seats
spec:
  serviceName: seats-peers
  replicas: 3
  # No pod is ready without a quorum, so none may wait for another to start.
  # Kubernetes then updates a pod even while one with a lower number is down, so use ../upgrade.sh.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: seats}
  template:
    metadata:
      labels: {app.kubernetes.io/name: seats}
    spec:
      automountServiceAccountToken: false
      # Those variables would begin with SEATS_, as the settings do.
      enableServiceLinks: false
      # This covers preStop, SEATS_STOP_WAIT, and 10 s each for the last requests and for the node.
      terminationGracePeriodSeconds: 70
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        # Otherwise each start would open the node's private files to the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          # Otherwise a control plane counts as an empty machine, and two workers take only two pods.
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {app.kubernetes.io/name: seats}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: seats}
      containers:
        - name: seats
          image: seats
          args: [serve]
          envFrom:
            - configMapRef: {name: seats}
          env:
            - name: SEATS_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: SEATS_ADVERTISE
              value: $(SEATS_NAME).seats-peers
          ports:
            - {name: raft, containerPort: 7000}
            - {name: https, containerPort: 8000}
          # A large state may take half an hour to load.
          startupProbe:
            httpGet: {scheme: HTTPS, port: https, path: /livez}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
          # This passes without a quorum, and while the pod catches up or waits for a restore.
          livenessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /livez}
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /readyz}
            periodSeconds: 2
            timeoutSeconds: 5
          lifecycle:
            # New calls arrive until every proxy has learnt that the pod stops.
            preStop:
              sleep: {seconds: 10}
          # There is no limit on CPU, because a throttled leader misses its heartbeats.
          resources:
            requests: {cpu: 250m, memory: 512Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tls, mountPath: /secrets/tls, readOnly: true}
            - {name: tokens, mountPath: /secrets/tokens, readOnly: true}
            - {name: s3, mountPath: /secrets/s3, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: seats-tls, defaultMode: 0440}
        - name: tokens
          secret: {secretName: seats-tokens, defaultMode: 0440}
        - name: s3
          secret: {secretName: seats-s3, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
