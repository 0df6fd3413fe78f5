# A three-node cluster: kubectl apply -f kubernetes.yaml
#
# Clients connect to chronik:9092, from other namespaces to chronik.NAMESPACE:9092. Set the image's registry and
# version, the class and size of the volumes, and the memory; --memory is three quarters of the limit.
#
# OpenShift assigns the volume's group itself and rejects another one:
#
#   sed '/fsGroup:/d' kubernetes.yaml | oc apply -f -
#
# To upgrade, change the image's version. The rollout waits for each replaced pod to catch up, but
# it stops the first one whatever the state of the others, so check before:
#
#   kubectl exec chronik-0 -- chronik cluster can-stop chronik-2 --wait 1h &&
#     kubectl set image statefulset/chronik chronik=REGISTRY/chronik:NEW
#   kubectl rollout status statefulset/chronik
apiVersion: v1
kind: Service
metadata:
  name: chronik
  labels: { app.kubernetes.io/name: chronik }
spec:
  selector: { app.kubernetes.io/name: chronik }
  ports:
    - { name: kafka, port: 9092 }
---
# Gives each pod a DNS name, also while it is not ready: nodes must find each other to become ready,
# and clients are sent to a node that serves while it is still catching up.
apiVersion: v1
kind: Service
metadata:
  name: chronik-nodes
  labels: { app.kubernetes.io/name: chronik }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: chronik }
  ports:
    - { name: kafka, port: 9092 }
    - { name: raft, port: 9192 }
    - { name: gossip, port: 9193 }
    - { name: gossip-udp, port: 9193, protocol: UDP }
    - { name: admin, port: 9644 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: chronik
spec:
  maxUnavailable: 1
  # A pod that is not ready may be evicted only while all others are ready. AlwaysAllow would evict
  # a voter that a quorum depends on, or the last pod with the data after a loss of quorum.
  unhealthyPodEvictionPolicy: IfHealthyBudget
  selector: { matchLabels: { app.kubernetes.io/name: chronik } }
---
# The admin API can change the cluster, so it admits only pods labeled chronik-admin=true: in this
# namespace, and in namespaces that have the same label, such as the one of Prometheus.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: chronik
spec:
  podSelector: { matchLabels: { app.kubernetes.io/name: chronik } }
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 9092 }]
    - from: [{ podSelector: { matchLabels: { app.kubernetes.io/name: chronik } } }]
    - from:
        - podSelector: { matchLabels: { chronik-admin: "true" } }
        - namespaceSelector: { matchLabels: { chronik-admin: "true" } }
          podSelector: { matchLabels: { chronik-admin: "true" } }
      ports: [{ port: 9644 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: chronik
  labels: { app.kubernetes.io/name: chronik }
spec:
  replicas: 3
  serviceName: chronik-nodes
  # No pod becomes ready alone, so they must start together.
  podManagementPolicy: Parallel
  # Gives clients time to reconnect before the next pod is stopped.
  minReadySeconds: 10
  selector: { matchLabels: { app.kubernetes.io/name: chronik } }
  template:
    metadata:
      labels: { app.kubernetes.io/name: chronik }
    spec:
      # The CHRONIK_* variables that Kubernetes sets for the service would be read as settings.
      enableServiceLinks: false
      # Longer than a graceful shutdown (--shutdown-timeout).
      terminationGracePeriodSeconds: 30
      securityContext:
        # The user is the image's, 65532, unless the platform assigns one.
        runAsNonRoot: true
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          # Two nodes on one machine would be lost together.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: { matchLabels: { app.kubernetes.io/name: chronik } }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: chronik } }
      containers:
        - name: chronik
          # A fixed version: only a change of this line starts a rollout.
          image: chronik:VERSION
          imagePullPolicy: IfNotPresent
          env:
            - { name: NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: CHRONIK_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: CHRONIK_CLUSTER_NAME, value: "$(NAMESPACE)" }
            # Kubernetes 1.35 and later copy the zone from the machine to the pod. Without the label there is no rack.
            - { name: CHRONIK_RACK, valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } } }
            - { name: CHRONIK_EXPECT, value: "3" }
            - { name: CHRONIK_JOIN, value: "chronik-0.chronik-nodes:9193,chronik-1.chronik-nodes:9193,chronik-2.chronik-nodes:9193" }
            - { name: CHRONIK_ADVERTISE_KAFKA_ADDR, value: "$(CHRONIK_NAME).chronik-nodes.$(NAMESPACE).svc:9092" }
            - { name: CHRONIK_ADVERTISE_RAFT_ADDR, value: "$(CHRONIK_NAME).chronik-nodes.$(NAMESPACE).svc:9192" }
            - { name: CHRONIK_ADMIN_ADDR, value: "0.0.0.0:9644" }
            - { name: CHRONIK_MEMORY, value: "1536MiB" }
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: raft, containerPort: 9192 }
            - { name: gossip, containerPort: 9193 }
            - { name: gossip-udp, containerPort: 9193, protocol: UDP }
            - { name: admin, containerPort: 9644 }
          # Ready means caught up and voting: rollouts and the disruption budget then take the next pod.
          readinessProbe:
            httpGet: { path: /ready, port: admin }
            periodSeconds: 5
            timeoutSeconds: 5
            # 10 s as well: some Kubernetes versions ignore minReadySeconds under the Parallel policy.
            successThreshold: 3
          livenessProbe:
            httpGet: { path: /health, port: admin }
            initialDelaySeconds: 30
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: { cpu: "1", memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/chronik }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 20Gi } }
