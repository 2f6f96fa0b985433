# Scales the workers of the declared queue "jobs" with KEDA 2.10 or newer. Prometheus must scrape every node of the broker.
#
#   kubectl apply --namespace iot -f deploy/keda/workers.yaml
#
# Change the Deployment's name, the address of Prometheus, and the labels in the query.
# On SIGTERM, a worker should unsubscribe and finish its jobs. A job that it leaves unacknowledged counts towards max_deliveries.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: jobs-worker
spec:
  scaleTargetRef:
    name: jobs-worker
  minReplicaCount: 0  # the queue keeps its jobs while no worker runs
  maxReplicaCount: 20
  triggers:
    - type: prometheus
      metadata:
        serverAddress: http://prometheus-operated.monitoring.svc:9090
        # Jobs that wait in the queue, that wait with a worker, and that are running. So the last worker stays until its job is done.
        # One node stores the queue, but two may report it just after a move: hence max().
        query: |-
          max(skeinmq_work_queue_messages{namespace="iot",queue="jobs"})
            + sum(skeinmq_work_queue_assigned_messages{namespace="iot",queue="jobs"})
            + sum(skeinmq_work_queue_running_messages{namespace="iot",queue="jobs"})
        threshold: "50"  # jobs for each worker
        ignoreNullValues: "false"  # missing metrics are an error, not an empty queue
