# Four agents as an Indexed Job. Create the Secret first: see docs/CLUSTERS.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: starling
data:
  agent.yaml: |
    version: 1
    run: digits-lab
    name: peer-${JOB_COMPLETION_INDEX}
    identity:
      key_file: /state/${JOB_COMPLETION_INDEX}/agent.key
    network:
      peers: ["starling:4001"] # the Service
      discovery: {mdns: false}
    train:
      task: {dataset: digits}
      stop: {steps: 1000000}
    worker:
      socket: /tmp/agent.sock # many shared file systems cannot hold a socket
    checkpoint:
      dir: /state/${JOB_COMPLETION_INDEX}/checkpoints
    observe:
      http: 0.0.0.0:7777
      password_file: /etc/starling/secret/status.password
---
# A Job has no claim templates, so all pods share one volume, with a folder per index.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: starling
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests: {storage: 10Gi}
---
apiVersion: v1
kind: Service
metadata:
  name: starling
spec:
  clusterIP: None
  # An agent is not ready while it fetches the model, and the others must find it before that.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: starling
  ports:
    - {name: peers-tcp, port: 4001, protocol: TCP}
    - {name: peers-quic, port: 4001, protocol: UDP}
    - {name: http, port: 7777, protocol: TCP}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: starling
spec:
  completionMode: Indexed
  completions: 4
  parallelism: 4
  backoffLimitPerIndex: 6
  # Two pods of one index would share an identity and a checkpoint folder.
  podReplacementPolicy: Failed
  podFailurePolicy:
    rules:
      # Pre-emption, eviction and the loss of a node do not count as failures.
      - action: Ignore
        onPodConditions:
          - {type: DisruptionTarget, status: "True"}
      # A restart does not fix configuration or training errors.
      - action: FailIndex
        onExitCodes: {containerName: agent, operator: In, values: [2, 6]}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: starling
    spec:
      restartPolicy: Never
      subdomain: starling
      terminationGracePeriodSeconds: 120
      automountServiceAccountToken: false
      # The agent would read variables such as STARLING_UI_PORT, for a Service starling-ui, as unknown settings.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: agent
          image: starling:dev
          command:
            - sh
            - -c
            - |
              mkdir -p "/state/$JOB_COMPLETION_INDEX"
              # fsGroup can make the identity key readable by the group, and the agent refuses such a key.
              chmod 600 "/state/$JOB_COMPLETION_INDEX/agent.key" 2>/dev/null
              # The agent exits with 0 after SIGTERM, which would complete this index for good.
              trap 'kill $!; wait; exit 143' TERM
              starling "$@" &
              wait $!
            - sh
          args: [up, -f, /etc/starling/config/agent.yaml]
          env:
            # The agent would refuse a mounted key, which the group can read.
            - name: STARLING_RUN_KEY
              valueFrom:
                secretKeyRef: {name: starling, key: run.key}
          ports:
            - {name: peers-tcp, containerPort: 4001, protocol: TCP}
            - {name: peers-quic, containerPort: 4001, protocol: UDP}
            - {name: http, containerPort: 7777, protocol: TCP}
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 5
            failureThreshold: 120
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            timeoutSeconds: 5
          resources:
            requests: {cpu: "1", memory: 512Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/starling/config, readOnly: true}
            - {name: secret, mountPath: /etc/starling/secret, readOnly: true}
            - {name: state, mountPath: /state}
            - {name: tmp, mountPath: /tmp}
            - {name: shm, mountPath: /dev/shm}
      volumes:
        - name: config
          configMap: {name: starling}
        - name: secret
          secret:
            secretName: starling
            items:
              - {key: status.password, path: status.password}
        - name: state
          persistentVolumeClaim: {claimName: starling}
        - name: tmp
          emptyDir: {}
        # A training script shares its parameters through /dev/shm, which has only 64 MB by default.
        - name: shm
          emptyDir: {medium: Memory}
