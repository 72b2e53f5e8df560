groups:
  - name: dynamo
    rules:
      - record: job_op:dynamo_operations:rate5m
        expr: sum by (job, op) (rate(dynamo_operations_total[5m]))
      - record: job_op:dynamo_operations_not_done:ratio_rate5m
        expr: sum by (job, op) (rate(dynamo_operations_total{outcome!="done"}[5m])) / (job_op:dynamo_operations:rate5m > 0)
      - record: job_op:dynamo_operation_duration_seconds:p99_rate5m
        expr: histogram_quantile(0.99, sum by (job, op, le) (rate(dynamo_operation_duration_seconds_bucket[5m])))
      - alert: DynamoNotWatched
        expr: absent(dynamo_judged_timestamp_seconds) or time() - dynamo_judged_timestamp_seconds > 120 or up{job="dynamo-findings"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The findings exporter is down or stale, so no other alert can fire.
          runbook: Run `dynamo-ctl metrics` on the exporter's host and check for errors.
