# Scales the Deployment `orders-worker` by the backlog of the task queue `orders`. Needs KEDA 2.17.2 or newer.
# docs/operate/runbooks/scaling-workers.md says how to make the secret, and what can go wrong.
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata:
  name: steadfast
spec:
  secretTargetRef:
    # An API key with the role `read` in the namespace below. With a key, KEDA uses TLS.
    # If the server asks for client certificates, also add the parameters `cert`, `key` and `ca`.
    - parameter: apiKey
      name: steadfast-keda
      key: apiKey
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: orders-worker
spec:
  scaleTargetRef:
    name: orders-worker
  # 0 works too, but KEDA does not see tasks that run: it may then remove the last worker while it is busy.
  minReplicaCount: 1
  # Choose what the services behind your activities can take.
  maxReplicaCount: 10
  pollingInterval: 15
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        # Workers that keep up have no backlog. So remove them slowly, or their number swings up and down.
        scaleDown:
          stabilizationWindowSeconds: 600
          policies:
            - type: Pods
              value: 1
              periodSeconds: 120
  triggers:
    - type: temporal
      authenticationRef:
        name: steadfast
      metadata:
        endpoint: steadfast.steadfast.svc:7233
        namespace: default
        taskQueue: orders
        queueTypes: workflow,activity
        # One pod for every 20 tasks that wait.
        targetQueueSize: "20"
        # With worker versioning, each build has a ScaledObject of its own (KEDA 2.20):
        # workerDeploymentName: orders
        # workerDeploymentBuildId: "2026.03.16-4"
