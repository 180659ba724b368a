# A cluster of three nodes, for pods with IPv4, IPv6 or both.
# It needs PostgreSQL; put its URL, a cluster secret (`rookery secret`) and an operators' token in first:
#
#     kubectl create secret generic rookery \
#         --from-literal=cluster-secret="$(rookery secret)" \
#         --from-literal=ops-token="$(rookery secret)" \
#         --from-literal=store-url='postgres://rookery:PASSWORD@postgres/rookery'
#     kubectl apply -f deploy/kubernetes/rookery.yaml
#     kubectl exec rookery-0 -- rookery status
apiVersion: v1
kind: Service
metadata:
  name: rookery-peers
  labels: {app: rookery}
spec:
  # Headless: its name resolves to every pod, and nodes find each other by it. Pods that are not ready are named too, or the
  # first ones could never find each other.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: rookery}
  ports:
    - {name: peer, port: 7701, protocol: UDP}
---
apiVersion: v1
kind: Service
metadata:
  name: rookery
  labels: {app: rookery}
spec:
  # Players come through here, or through the ingress in front of it. Any node serves any player.
  selector: {app: rookery}
  ports:
    # By number, so that players get through whatever a merge has made of the container's list of ports.
    - {name: client, port: 7700, targetPort: 7700}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rookery
spec:
  # One at a time, so that there is always somewhere to hand matches and players to.
  maxUnavailable: 1
  selector:
    matchLabels: {app: rookery}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rookery
spec:
  replicas: 3
  serviceName: rookery-peers
  podManagementPolicy: Parallel
  # A pod is ready when it has compiled the modules in use. This gives the others time to see it before the next one drains.
  minReadySeconds: 5
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels: {app: rookery}
  template:
    metadata:
      labels: {app: rookery}
      annotations:
        # The scraper has to present the operators' token, as deploy/prometheus/prometheus.yml does.
        prometheus.io/scrape: "true"
        prometheus.io/port: "7702"
    spec:
      # 15 s longer than drain.deadline: a node must not be killed while it hands over or parks its matches.
      terminationGracePeriodSeconds: 40
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        fsGroup: 10001
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: rookery}
      containers:
        - name: rookery
          image: rookery
          args: ["node", "--log-format", "json"]
          ports:
            - {name: client, containerPort: 7700}
            # For datagrams (docs/reference/datagrams.md), add this port and the three variables below. Players must reach each machine's address by
            # UDP, and a machine then has room for one pod. No service or ingress carries them.
            # Keep its containerPort apart from the others: `kubectl apply` merges ports by their number, whatever their protocol.
            # - {name: datagrams, containerPort: 7703, hostPort: 7700, protocol: UDP}
            - {name: peer, containerPort: 7701, protocol: UDP}
            - {name: ops, containerPort: 7702}
          env:
            - name: ROOKERY_NODE__NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # Backups avoid their owner's zone. Here that is its machine; where pods have the label topology.kubernetes.io/zone, use that.
            - name: ROOKERY_NODE__ZONE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            # What players are told to reconnect to: the ingress, which sends them to any node.
            - {name: ROOKERY_ADVERTISE__CLIENT, value: "https://play.example.net"}
            # `[::]` takes IPv4 and IPv6, whichever the pod has.
            - {name: ROOKERY_LISTEN__CLIENT, value: "[::]:7700"}
            # `status.hostIP` serves only where it is the machine's public address. For IPv6, write `[::]:7703` and `[$(HOST_IP)]:7700`.
            # - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            # - {name: ROOKERY_LISTEN__DATAGRAMS, value: "0.0.0.0:7703"}
            # - {name: ROOKERY_ADVERTISE__DATAGRAMS, value: "$(HOST_IP):7700"}
            # The pods' network, where the ingress is: it says by X-Forwarded-For where players are. Without it they all count as one.
            - {name: ROOKERY_LISTEN__TRUSTED_PROXIES, value: "10.0.0.0/8,fd00::/8"}
            - {name: ROOKERY_LISTEN__PEER, value: "[::]:7701"}
            - {name: ROOKERY_LISTEN__OPS, value: "[::]:7702"}
            - {name: ROOKERY_CLUSTER__DNS, value: "rookery-peers:7701"}
            - name: ROOKERY_CLUSTER__SECRET
              valueFrom: {secretKeyRef: {name: rookery, key: cluster-secret}}
            - name: ROOKERY_STORE__URL
              valueFrom: {secretKeyRef: {name: rookery, key: store-url}}
            - name: ROOKERY_OPS__TOKEN
              valueFrom: {secretKeyRef: {name: rookery, key: ops-token}}
            # For `rookery drain` and `rookery status` inside the pod.
            - name: ROOKERY_OPS_TOKEN
              valueFrom: {secretKeyRef: {name: rookery, key: ops-token}}
          startupProbe:
            httpGet: {path: /healthz, port: ops}
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /healthz, port: ops}
            periodSeconds: 5
            timeoutSeconds: 3
          # Not ready means that no new players come; those who are here stay.
          readinessProbe:
            httpGet: {path: /readyz, port: ops}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 1
          lifecycle:
            preStop:
              exec:
                command: ["rookery", "drain", "--deadline", "25s"]
          resources:
            requests: {cpu: "1", memory: 512Mi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            # Compiled modules: a cache, which a new pod fills again by itself.
            - {name: data, mountPath: /var/lib/rookery}
      volumes:
        - name: data
          emptyDir: {}
