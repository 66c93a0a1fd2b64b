# Three leat nodes in the namespace `leat`, with TLS and logins. Build the image from
# examples/container/Containerfile, push it, and put its name below. Then:
#
#   leat tls init leat.leat.svc leat-0.nodes.leat.svc leat-1.nodes.leat.svc leat-2.nodes.leat.svc
#   leat nodes secret peer-secret
#   kubectl create namespace leat
#   kubectl -n leat create secret generic leat --from-file=tls/server.pem \
#       --from-file=tls/server.key --from-file=peer-secret
#   kubectl -n leat create configmap leat-jobs --from-file=jobs/
#   kubectl apply -f leat.yaml
#   kubectl -n leat exec leat-0 -- leat token add shop --query '*' --data /var/lib/leat
#
# THIS FILE HAS NEVER RUN ON KUBERNETES. It conforms to the schemas of Kubernetes 1.30.
# tests/e2e/cluster/deployment.py runs its command, settings, probes and preStop hook as root in Linux
# namespaces, with names that resolve late. The image, the security context, the ownership of the
# volumes, the services, the disruption budget and rolling updates are untested.
apiVersion: v1
kind: ConfigMap
metadata: { name: leat, namespace: leat }
data:
  leat.lua: |
    return {
      jobs   = { "jobs/*.lua" },
      nodes  = {
        peers  = { "leat-0.nodes.leat.svc", "leat-1.nodes.leat.svc", "leat-2.nodes.leat.svc" },
        secret = "/etc/leat/secrets/peer-secret",
      },
      listen = { kafka = "0.0.0.0:9092", http = "0.0.0.0:8443", registry = "0.0.0.0:8081" },
      tls    = { cert = "/etc/leat/secrets/server.pem", key = "/etc/leat/secrets/server.key" },
      auth   = true,
    }
---
# The names of the pods. Nodes need each other in order to become ready, so all are published.
apiVersion: v1
kind: Service
metadata: { name: nodes, namespace: leat }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: leat }
  ports:
    - { name: kafka, port: 9092, targetPort: kafka }
    - { name: peer, port: 9094, targetPort: peer }
---
# For clients: only the nodes that serve. Kafka clients bootstrap here, and then use the pods' names.
apiVersion: v1
kind: Service
metadata: { name: leat, namespace: leat }
spec:
  selector: { app: leat }
  ports:
    - { name: kafka, port: 9092, targetPort: kafka }
    - { name: https, port: 8443, targetPort: https }
    - { name: registry, port: 8081, targetPort: registry }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: leat, namespace: leat }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: leat }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: leat, namespace: leat }
spec:
  serviceName: nodes
  replicas: 3
  podManagementPolicy: Parallel # no node is ready without a majority
  selector:
    matchLabels: { app: leat }
  template:
    metadata:
      labels: { app: leat }
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 600 # it must cover the time that a restarted node catches up
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: leat }
      containers:
        - name: leat
          image: leat
          command: [leat, serve, /etc/leat/leat.lua, --data, /var/lib/leat]
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: https, containerPort: 8443 }
            - { name: registry, containerPort: 8081 }
            - { name: peer, containerPort: 9094 }
          # The first start waits for all pods, and a later one may have much to recover.
          startupProbe:
            httpGet: { path: /readyz, port: https, scheme: HTTPS }
            periodSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: { path: /healthz, port: https, scheme: HTTPS }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /healthz/serving, port: https, scheme: HTTPS }
            periodSeconds: 1
            timeoutSeconds: 2
            failureThreshold: 3
          # A node serves before it has copied all records, so readiness alone would let a rolling
          # update continue too early.
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - |
                    misses=0
                    until leat-ready /healthz/stoppable || [ $misses = 30 ]; do
                      if leat-ready /healthz/serving; then misses=0; else misses=$((misses + 1)); fi
                      sleep 1
                    done
          volumeMounts:
            - { name: data, mountPath: /var/lib/leat, subPath: data }
            - { name: settings, mountPath: /etc/leat/leat.lua, subPath: leat.lua, readOnly: true }
            - { name: jobs, mountPath: /etc/leat/jobs, readOnly: true }
            - { name: secrets, mountPath: /etc/leat/secrets, readOnly: true }
      volumes:
        - { name: settings, configMap: { name: leat } }
        - { name: jobs, configMap: { name: leat-jobs } }
        - { name: secrets, secret: { secretName: leat, defaultMode: 288 } } # 0440
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
