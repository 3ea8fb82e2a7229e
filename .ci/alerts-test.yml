# For "promtool test rules". There is one sample a minute: "1x30" is 31 ones, and "_x20" is 20 missing samples.
rule_files:
  - ../docs/alerts.yml
evaluation_interval: 1m
tests:
  - name: an event fires for ten minutes
    interval: 1m
    input_series:
      - series: &lost redislock_losses_total{job="shop", instance="a", lock="orders", reason="expired"}
        values: 0x19 1x30
      - series: &suspect redislock_renewals_total{job="shop", instance="a", lock="orders", outcome="suspect"}
        values: 0x19 1x30
      - series: &unavailable redislock_acquire_seconds_count{job="shop", instance="a", lock="orders", outcome="unavailable"}
        values: 0x19 1x30
      - series: &refused redislock_refusals_total{job="shop", instance="a", lock="orders"}
        values: 0x19 1x30
      - series: &up up{job="shop", instance="a"}
        values: 1x50
      - series: &start process_start_time_seconds{job="shop", instance="a"}
        values: 0x50
    promql_expr_test:
      - expr: &firing count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 19m
        exp_samples: []
      - expr: *firing
        eval_time: 23m
        exp_samples: &all
          - {labels: '{alertname="LockLost"}', value: 1}
          - {labels: '{alertname="LockSuspect"}', value: 1}
          - {labels: '{alertname="LockUnavailable"}', value: 1}
          - {labels: '{alertname="LockCallsRefused"}', value: 1}
      - {expr: *firing, eval_time: 31m, exp_samples: []}
    alert_rule_test:
      - alertname: LockLost
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: shop, lock: orders, reason: expired, severity: critical}
            exp_annotations:
              summary: The lock orders was lost while it was held (expired)
              runbook_url: losing-a-lock.md#reasons

  - name: an event before the lock's first scrape fires
    interval: 1m
    input_series:
      - {series: *lost, values: _x20 1x30}
      - {series: *suspect, values: _x20 1x30}
      - {series: *unavailable, values: _x20 1x30}
      - {series: *refused, values: _x20 1x30}
      - {series: *up, values: 1x50}
      - {series: *start, values: 0x50}
    promql_expr_test:
      - {expr: *firing, eval_time: 23m, exp_samples: *all}
      - {expr: *firing, eval_time: 31m, exp_samples: []}

  - name: an event before the instance's first scrape fires, even without a start time
    interval: 1m
    input_series:
      - {series: *lost, values: _x20 1x30}
      - {series: *suspect, values: _x20 1x30}
      - {series: *unavailable, values: _x20 1x30}
      - {series: *refused, values: _x20 1x30}
      - {series: *up, values: _x20 1x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 23m, exp_samples: *all}
      - {expr: *firing, eval_time: 31m, exp_samples: []}

  - name: an event after a restart fires, although the count is the same
    interval: 1m
    input_series:
      - {series: *lost, values: 1x50}
      - {series: *suspect, values: 1x50}
      - {series: *unavailable, values: 1x50}
      - {series: *refused, values: 1x50}
      - {series: *up, values: 1x50}
      - {series: *start, values: 0x19 1190x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 19m, exp_samples: []}
      - {expr: *firing, eval_time: 23m, exp_samples: *all}
      - {expr: *firing, eval_time: 31m, exp_samples: []}

  - name: a first event long after a restart fires
    interval: 1m
    input_series:
      - {series: *lost, values: 1x19 stale _x14 1x15}
      - {series: *suspect, values: 1x19 stale _x14 1x15}
      - {series: *unavailable, values: 1x19 stale _x14 1x15}
      - {series: *refused, values: 1x19 stale _x14 1x15}
      - {series: *up, values: 1x50}
      - {series: *start, values: 0x19 1190x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 34m, exp_samples: []}
      - {expr: *firing, eval_time: 38m, exp_samples: *all}

  - name: a restart alone is quiet
    interval: 1m
    input_series:
      - {series: *lost, values: 3x24 stale 0x25}
      - {series: *suspect, values: 3x24 stale 0x25}
      - {series: *unavailable, values: 3x24 stale 0x25}
      - {series: *refused, values: 3x24 stale 0x25}
      - {series: *up, values: 1x24 0 1x25}
      - {series: *start, values: 0x24 stale 1550x25}
    promql_expr_test:
      - {expr: "count_over_time(ALERTS[30m])", eval_time: 50m, exp_samples: []}

  - name: failed scrapes do not repeat an old event
    interval: 1m
    input_series:
      - {series: *lost, values: 3x24 stale _x3 3x25}
      - {series: *suspect, values: 3x24 stale _x3 3x25}
      - {series: *unavailable, values: 3x24 stale _x3 3x25}
      - {series: *refused, values: 3x24 stale _x3 3x25}
      - {series: *up, values: 1x24 0x3 1x25}
      - {series: *start, values: 0x24 stale _x3 0x25}
    promql_expr_test:
      - {expr: "count_over_time(ALERTS[30m])", eval_time: 50m, exp_samples: []}

  - name: a shutdown is quiet
    interval: 1m
    input_series:
      - {series: *unavailable, values: 0x19 5 stale 0x10}
      - series: redislock_losses_total{job="shop", instance="a", lock="orders", reason="closed"}
        values: 0x19 1 stale 0x10
    promql_expr_test:
      - {expr: *firing, eval_time: 23m, exp_samples: []}

  - name: no alert is critical for a cache's lock
    interval: 1m
    input_series:
      - series: redislock_losses_total{job="shop", instance="a", lock="cache", reason="max_hold_reached"}
        values: 0x19 1x30
      - series: redislock_acquire_seconds_count{job="shop", instance="a", lock="cache", outcome="unavailable"}
        values: 0x19 1x30
      - {series: *lost, values: 0x19 1x30}
      - {series: *unavailable, values: 0x19 1x30}
    promql_expr_test:
      - expr: count by (lock, severity) (ALERTS{alertstate="firing"})
        eval_time: 23m
        exp_samples:
          - {labels: '{lock="cache", severity="warning"}', value: 2}
          - {labels: '{lock="orders", severity="critical"}', value: 2}

  - name: a lock is stuck after five minutes, unless it is a leader's
    interval: 1m
    input_series:
      - series: redislock_hold_oldest_seconds{job="shop", instance="a", lock="orders"}
        values: 0+60x7 0x2
      - series: redislock_hold_oldest_seconds{job="shop", instance="a", lock="leader"}
        values: 0+60x10
    alert_rule_test:
      - {alertname: LockStuck, eval_time: 5m}
      - alertname: LockStuck
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: shop, instance: a, lock: orders, severity: warning}
            exp_annotations:
              summary: a has held the lock orders for over five minutes
              runbook_url: runbook.md#judge-the-holder
      - {alertname: LockStuck, eval_time: 8m}
