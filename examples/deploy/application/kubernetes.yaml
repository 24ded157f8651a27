# Three members under `run`, of which one runs the application. See docs/operations/deploy.md for the secret.
apiVersion: v1
kind: Service
metadata:
  name: app
spec:
  selector: {app: app-proxy}
  ports:
    - {name: http, port: 8080}
---
# A member without an instance is ready too, or a rollout would never end. So the service cannot
# select by readiness, and a proxy finds the member that serves.
apiVersion: v1
kind: ConfigMap
metadata:
  name: app-proxy
data:
  haproxy.cfg: |
    resolvers dns
      parse-resolv-conf
    listen app
      bind :8080
      mode http
      timeout connect 2s
      timeout client 30s
      timeout server 30s
      timeout tunnel 1h
      balance leastconn
      option forwardfor
      option http-server-close
      option srvtcpka
      srvtcpka-idle 1s
      srvtcpka-intvl 1s
      srvtcpka-cnt 3
      option redispatch 1
      option httpchk GET /serving
      default-server check inter 1s fastinter 250ms downinter 500ms fall 3 rise 1 resolvers dns init-addr none
      server app-0 "app-0.app-nodes.${NAMESPACE}.svc.cluster.local:8080" port 7474
      server app-1 "app-1.app-nodes.${NAMESPACE}.svc.cluster.local:8080" port 7474
      server app-2 "app-2.app-nodes.${NAMESPACE}.svc.cluster.local:8080" port 7474
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: app-proxy
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: app-proxy}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app-proxy
spec:
  replicas: 2
  selector:
    matchLabels: {app: app-proxy}
  template:
    metadata:
      labels: {app: app-proxy}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        # The image names its user, and runAsNonRoot can check only a number.
        runAsUser: 99
        runAsGroup: 99
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: app-proxy}
      containers:
        - name: haproxy
          image: haproxy:lts
          args: [-n, "4000", -f, /config/haproxy.cfg]
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          readinessProbe:
            tcpSocket: {port: 8080}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /config, readOnly: true}
      volumes:
        - {name: config, configMap: {name: app-proxy}}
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
  # An update then replaces a pod even while another is down, so run nornicctl doctor before it.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: app}
  template:
    metadata:
      labels: {app: app}
    spec:
      # At most 5 s for the application, 270 s to log 4 GiB of its last files, and 10 s for the node.
      terminationGracePeriodSeconds: 300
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
            # Without a backup, the loss of all volumes starts an empty database.
            # Add the three keys to the secret app-nornic.
            #backup - {name: NORNICDB_BACKUP_URL, value: "s3://BUCKET/PREFIX"}
            #backup - {name: NORNICDB_BACKUP_S3_ENDPOINT, value: "https://HOST"}
            #backup - {name: NORNICDB_BACKUP_S3_REGION, value: REGION}
            #backup - {name: NORNICDB_BACKUP_S3_ACCESS_KEY_ID_FILE, value: /secrets/s3-key-id}
            #backup - {name: NORNICDB_BACKUP_S3_SECRET_ACCESS_KEY_FILE, value: /secrets/s3-secret}
            #backup - {name: NORNICDB_BACKUP_ENCRYPTION_KEY_FILE, value: /secrets/backup.key}
            #backup - {name: NORNICDB_BACKUP_RESTORE_IF_EMPTY, value: "true"}
          # Allows 10 minutes. The replay of the log must fit into that time.
          startupProbe:
            httpGet:
              path: /startupz
              port: admin
            periodSeconds: 2
            failureThreshold: 300
          # Also fails while the application's event loop is blocked.
          livenessProbe:
            httpGet:
              path: /livez
              port: admin
            timeoutSeconds: 5
            failureThreshold: 6
          # A rollout waits until the member has caught up, and any instance on it listens on PORT.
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
