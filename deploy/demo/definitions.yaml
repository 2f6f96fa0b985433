# The rule, the queue and the receipts of docs/getting-started.md, and the stream of docs/streams.md.
connectors:
  - name: alarms
    type: republish
    from: [fleet/+/telemetry]
    select: |
      SELECT 'alarms/' || level(2) AS topic, iif(hot, payload, '') AS payload
      FROM (SELECT *, as_number('temperature') > 80 AS hot FROM messages) WHERE hot OR retain
    publish_to: [alarms/#]
queues: [{name: jobs, from: fleet/+/job}]
receipts: [{name: commands, topics: [fleet/+/commands]}]
streams: [{name: history, from: [fleet/+/telemetry], max_age: 48h, max_bytes: 32MiB}]
