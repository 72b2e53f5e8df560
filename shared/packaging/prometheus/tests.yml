# promtool test rules tests.yml
rule_files: [rules.yml, findings.yml]
tests:
  - name: a dead node raises one alert, and its symptoms, notes and a restart raise none
    interval: 1m
    input_series:
      - { series: 'dynamo_finding{cluster="shop",code="down",node="a",severity="warning",symptom="false"}', values: 1x5 stale }
      - { series: 'dynamo_finding{cluster="shop",code="down",node="b",severity="warning",symptom="false"}', values: _ _ 1 stale }
      - { series: 'dynamo_finding{cluster="shop",code="hints",node="a",severity="warning",symptom="true"}', values: 1x5 }
      - { series: 'dynamo_finding{cluster="shop",code="staged",node="",severity="note",symptom="false"}', values: 1x5 }
      - { series: 'dynamo_judged_timestamp_seconds{cluster="shop"}', values: 0+60x10 }
    alert_rule_test:
      - alertname: DynamoDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: { cluster: shop, node: a, severity: warning }
            exp_annotations: { summary: A node is not responding to this host or to its peers., runbook: dynamo-ctl explain down }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertstate="firing"})', eval_time: 4m, exp_samples: [{ value: 1 }] }
      - { expr: ALERTS, eval_time: 8m, exp_samples: [] }
  - name: a node in a crash loop raises its alert, although the severity keeps changing
    interval: 1m
    input_series:
      - { series: 'dynamo_finding{cluster="shop",code="down",node="a",severity="critical",symptom="false"}', values: 1 stale 1 stale 1 stale }
      - { series: 'dynamo_finding{cluster="shop",code="down",node="a",severity="warning",symptom="false"}', values: _ 1 stale 1 stale }
    promql_expr_test:
      - { expr: &down 'count(ALERTS{alertname="DynamoDown",alertstate="firing",severity="critical"})', eval_time: 1m, exp_samples: [{ value: 1 }] }
      - { expr: *down, eval_time: 3m, exp_samples: [{ value: 1 }] }
      - { expr: *down, eval_time: 5m, exp_samples: [] }
  - name: old findings raise an alert, and so do none at all
    interval: 1m
    input_series:
      - { series: 'dynamo_judged_timestamp_seconds{cluster="shop"}', values: 0x10 }
    promql_expr_test:
      - { expr: &unwatched 'count(ALERTS{alertname="DynamoNotWatched",alertstate="firing"})', eval_time: 6m, exp_samples: [{ value: 1 }] }
      - { expr: *unwatched, eval_time: 30m, exp_samples: [{ value: 1 }] }
  - name: failures are a share of all operations
    interval: 1m
    input_series:
      - { series: 'dynamo_operations_total{op="put",outcome="done"}', values: 0+180x10 }
      - { series: 'dynamo_operations_total{op="put",outcome="failed"}', values: 0+60x10 }
    promql_expr_test:
      - { expr: 'sum(job_op:dynamo_operations_not_done:ratio_rate5m)', eval_time: 10m, exp_samples: [{ value: 0.25 }] }
