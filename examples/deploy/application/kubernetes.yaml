# Three instances of an application that embeds a node. See docs/operations/deploy.md for the secret.
apiVersion: v1
kind: Service
metadata:
  name: app
spec:
  selector: {app: app}
  ports:
    - {name: http, port: 8080}
---
# Headless service: gives each pod a stable DNS name, also before it is ready.
apiVersion: v1
kind: Service
metadata:
  name: app-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: app}
  ports:
    - {name: admin, port: 7474}
    - {name: cluster, port: 7688}
---
# Evicts at most one node at a time, to keep a quorum.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: app
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: app}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: app
spec:
  replicas: 3
  serviceName: app-nodes
  # Readiness requires a leader, and the bootstrap needs all three pods.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: app}
  template:
    metadata:
      labels: {app: app}
    spec:
      terminationGracePeriodSeconds: 20
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: app}
      containers:
        - name: app
          image: app:1
          ports:
            - {name: http, containerPort: 8080}
            - {name: admin, containerPort: 7474}
            - {name: cluster, containerPort: 7688}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # For nornicctl in the pod.
            - name: NORNICDB_TOKEN
              valueFrom: {secretKeyRef: {name: app-nornic, key: operator-token}}
            # The node rereads both files when the secret changes.
            - {name: NORNICDB_AUTH_TOKENS_FILE, value: /secrets/tokens}
            - {name: NORNICDB_CLUSTER_SECRET_FILE, value: /secrets/secret}
            - {name: NORNICDB_ADMIN_ADDR, value: "0.0.0.0:7474"}
            - {name: NORNICDB_CLUSTER_MODE, value: raft}
            - {name: NORNICDB_CLUSTER_NODE_ID, value: $(POD_NAME)}
            - {name: NORNICDB_CLUSTER_BIND_ADDR, value: "0.0.0.0:7688"}
            - {name: NORNICDB_CLUSTER_ADVERTISE_ADDR, value: "$(POD_NAME).app-nodes:7688"}
            - {name: NORNICDB_CLUSTER_RAFT_BOOTSTRAP, value: once}
            # A cluster is bootstrapped only if all of these are empty. Further pods join through them.
            - name: NORNICDB_CLUSTER_RAFT_PEERS
              value: app-0:app-0.app-nodes:7688,app-1:app-1.app-nodes:7688,app-2:app-2.app-nodes:7688
          # Allows 10 minutes. The replay of the log must fit into that time.
          startupProbe:
            httpGet:
              path: /startupz
              port: admin
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet:
              path: /livez
              port: admin
            timeoutSeconds: 5
            failureThreshold: 6
          # A node with a full disk still serves reads; a node that is catching up gets no traffic.
          readinessProbe:
            httpGet:
              path: "/readyz?exclude=disk"
              port: admin
            periodSeconds: 5
            timeoutSeconds: 3
          resources:
            # The memory request equals the limit, so that the pod is not evicted under memory pressure.
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {name: secrets, mountPath: /secrets, readOnly: true}
      volumes:
        - {name: secrets, secret: {secretName: app-nornic}}
        - name: tmp
          emptyDir: {sizeLimit: 10Gi}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
