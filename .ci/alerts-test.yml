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

  # Scrapes rarely see the short terms of a failing leader, and never see the last moments of a process.
  - name: a leader fires while its terms fail at once, and resolves when it works again
    interval: 15s
    input_series:
      - series: &leadsA redislock_leader{job="shop", instance="a", task="Relay.run"}
        values: 1x39 0x11 1 0x26 1x80
      - series: &leadsB redislock_leader{job="shop", instance="b", task="Relay.run"}
        values: 0x160
      - series: &failedA redislock_leader_terms_total{job="shop", instance="a", task="Relay.run", outcome="failed"}
        values: 0x39 1+1x39 40x80
    alert_rule_test:
      - {alertname: LeaderNotWorking, eval_time: 13m}
      - &notWorking
        alertname: LeaderNotWorking
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: shop, task: Relay.run, severity: critical}
            exp_annotations:
              summary: For five minutes, Relay.run has mostly had no leader, or has kept failing
              runbook_url: leaders.md#monitoring
      - {<<: *notWorking, eval_time: 20m}
      - {alertname: LeaderNotWorking, eval_time: 23m}

  - name: a leader whose terms keep failing fires, although every scrape sees it lead
    interval: 1m
    input_series:
      - {series: *leadsA, values: 1x30}
      - {series: *failedA, values: 0x9 6+6x20}
    alert_rule_test:
      - {alertname: LeaderNotWorking, eval_time: 14m}
      - {<<: *notWorking, eval_time: 16m}

  - name: a leader that is never elected fires, unless its method is removed or another namespace has the problem
    interval: 1m
    input_series:
      - {series: *leadsA, values: 0x9 stale}
      - series: redislock_leader{namespace="live", job="shop", instance="a", task="Relay.run"}
        values: 1x20
    alert_rule_test:
      - {alertname: LeaderNotWorking, eval_time: 3m}
      - {<<: *notWorking, eval_time: 5m}
      - {alertname: LeaderNotWorking, eval_time: 10m}

  - name: a rolling restart, a kill and a single failure of a leader are quiet
    interval: 1m
    input_series:
      - {series: *leadsA, values: 1x9 stale 0 0 0 1x6 stale _x20}
      - {series: *leadsB, values: 0x10 1 stale 0x8 1x7 0 1x10}
      - series: redislock_leader_terms_total{job="shop", instance="b", task="Relay.run", outcome="failed"}
        values: 0x11 stale 0x16 1x11
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertname="LeaderNotWorking"}[1h])', eval_time: 40m, exp_samples: []}

  - name: a miss, or a cut-off after a loss, fires for ten minutes, also before the instance's first scrape
    interval: 1m
    input_series:
      - series: redislock_ticks_total{job="shop", instance="a", task="Jobs.bill", outcome="missed"}
        values: 0x19 1x30
      - series: redislock_ticks_total{job="shop", instance="b", task="Jobs.bill", outcome="cut_off"}
        values: _x20 1x30
    alert_rule_test:
      - {alertname: JobTickLost, eval_time: 19m}
      - alertname: JobTickLost
        eval_time: 21m
        exp_alerts:
          - exp_labels: {job: shop, task: Jobs.bill, outcome: missed, severity: warning}
            exp_annotations:
              summary: An instance has missed a tick of the job Jobs.bill, but another may have run it
              runbook_url: runbook.md#check-a-cron-tick
          - exp_labels: {job: shop, task: Jobs.bill, outcome: cut_off, severity: warning}
            exp_annotations:
              summary: A run of the job Jobs.bill was cut off
              runbook_url: runbook.md#check-a-cron-tick
      - {alertname: JobTickLost, eval_time: 31m}

  - name: a run that fails fires, although the other instance has left the tick to it without an error
    interval: 1m
    input_series:
      - series: &ranOnA redislock_ticks_total{job="shop", instance="a", task="Jobs.bill", outcome="ran"}
        values: 3x200
      - series: redislock_ticks_total{job="shop", instance="a", task="Jobs.bill", outcome="failed"}
        values: 0x99 1x100
      - series: &leftByB redislock_ticks_total{job="shop", instance="b", task="Jobs.bill", outcome="elsewhere"}
        values: 3x99 4x100
      - series: redislock_ticks_total{job="shop", instance="a", task="Jobs.other", outcome="ran"}
        values: 0+1x200
    alert_rule_test:
      - {alertname: JobWithoutSuccess, eval_time: 164m}
      - &withoutSuccess
        alertname: JobWithoutSuccess
        eval_time: 166m
        exp_alerts:
          - exp_labels: {job: shop, task: Jobs.bill, severity: critical}
            exp_annotations:
              summary: The job Jobs.bill was due over an hour ago, and has not succeeded on any instance
              runbook_url: runbook.md#check-a-cron-tick
      - {alertname: JobWithoutSuccess, eval_time: 176m}

  - name: a run that ends with its process fires, although that process reports nothing more
    interval: 1m
    input_series:
      - {series: *ranOnA, values: 3x104 stale 0x95}
      - {series: *start, values: 0x104 stale 6330x95}
      - {series: *leftByB, values: 3x99 4x100}
    alert_rule_test:
      - *withoutSuccess

  # The web server stops before the run is cut off, so no scrape sees an outcome.
  - name: a run that a deployment cuts off fires, although there is only one instance
    interval: 1m
    input_series:
      - series: &startedOnA redislock_ticks_started_total{job="shop", instance="a", task="Jobs.bill"}
        values: 3x99 4x4 stale 0x95
      - {series: *ranOnA, values: 3x104 stale 0x95}
      - series: redislock_ticks_total{job="shop", instance="a", task="Jobs.bill", outcome="cut_off"}
        values: 0x104 stale 0x95
      - {series: *up, values: 1x104 0 1x95}
      - {series: *start, values: 0x104 stale 6330x95}
    alert_rule_test:
      - {alertname: JobTickLost, eval_time: 107m}
      - {alertname: JobWithoutSuccess, eval_time: 164m}
      - *withoutSuccess
      - {alertname: JobWithoutSuccess, eval_time: 176m}

  - name: a run that only a new instance's first scrape sees fires
    interval: 1m
    input_series:
      - {series: *startedOnA, values: _x100 1 stale}
      - {series: *ranOnA, values: _x100 0 stale}
      - {series: *up, values: _x100 1 stale}
    alert_rule_test:
      - {<<: *withoutSuccess, eval_time: 165m}

  - name: a failed scrape repeats no alert, even if only the application sets the namespace
    interval: 1m
    input_series:
      - series: redislock_losses_total{namespace="live", job="shop", instance="a", lock="orders", reason="expired"}
        values: 1x19 stale 1x30
      - {series: *up, values: 1x19 0 1x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 30m, exp_samples: []}

  - name: a success in another namespace silences nothing
    interval: 1m
    input_series:
      - series: redislock_ticks_total{namespace="live", job="shop", instance="a", task="Jobs.bill", outcome="failed"}
        values: 0x99 1x100
      - series: redislock_ticks_total{namespace="staging", job="shop", instance="a", task="Jobs.bill", outcome="ran"}
        values: 0x99 1x100
    alert_rule_test:
      - alertname: JobWithoutSuccess
        eval_time: 166m
        exp_alerts:
          - exp_labels: {namespace: live, job: shop, task: Jobs.bill, severity: critical}
            exp_annotations:
              summary: The job Jobs.bill was due over an hour ago, and has not succeeded on any instance
              runbook_url: runbook.md#check-a-cron-tick

  - name: each alert names its namespace, and a restart in another namespace repeats none
    interval: 1m
    input_series:
      - series: redislock_losses_total{namespace="live", job="shop", instance="a", lock="orders", reason="expired"}
        values: 0x19 1x30
      - series: redislock_renewals_total{namespace="live", job="shop", instance="a", lock="orders", outcome="suspect"}
        values: 0x19 1x30
      - series: redislock_acquire_seconds_count{namespace="live", job="shop", instance="a", lock="orders", outcome="unavailable"}
        values: 0x19 1x30
      - series: redislock_refusals_total{namespace="live", job="shop", instance="a", lock="orders"}
        values: 0x19 1x30
      - series: redislock_hold_oldest_seconds{namespace="live", job="shop", instance="a", lock="orders"}
        values: 0x14 0+60x10 0x24
      - series: redislock_ticks_total{namespace="live", job="shop", instance="a", task="Jobs.bill", outcome="missed"}
        values: 0x19 1x30
      - series: process_start_time_seconds{namespace="staging", job="shop", instance="a"}
        values: 0x39 2390x10
    promql_expr_test:
      - expr: count by (namespace) (ALERTS{alertstate="firing"})
        eval_time: 23m
        exp_samples:
          - {labels: '{namespace="live"}', value: 6}
      - {expr: *firing, eval_time: 44m, exp_samples: []}

  - name: a run of an hour is quiet
    interval: 1m
    input_series:
      - {series: *startedOnA, values: 3x99 4x160}
      - {series: *ranOnA, values: 3x159 4x100}
      - {series: *leftByB, values: 3x99 4x160}
    promql_expr_test:
      - &neverFired {expr: 'count_over_time(ALERTS[5h])', eval_time: 250m, exp_samples: []}

  - name: a deployment that replaces the instances after a run is quiet
    interval: 1m
    input_series:
      - {series: *startedOnA, values: 3x99 4x1 stale}
      - {series: *ranOnA, values: 3x99 4x1 stale}
      - {series: *leftByB, values: 3x99 4x3 stale}
      - series: &ranOnC redislock_ticks_total{job="shop", instance="c", task="Jobs.bill", outcome="ran"}
        values: _x102 0x160
      - series: redislock_ticks_total{job="shop", instance="c", task="Jobs.bill", outcome="missed"}
        values: _x102 0x160
    promql_expr_test:
      - *neverFired

  - name: a run before a new instance's first scrape is quiet
    interval: 1m
    input_series:
      - {series: *ranOnC, values: _x100 1x160}
      - {series: *leftByB, values: 0x99 1x3 stale}
    promql_expr_test:
      - *neverFired

  - name: a run just after a restart is quiet, although the count is the same
    interval: 1m
    input_series:
      - {series: *startedOnA, values: 1x260}
      - {series: *ranOnA, values: 1x260}
      - {series: *start, values: 0x99 5970x160}
      - {series: *leftByB, values: 1x99 2x160}
    promql_expr_test:
      - *neverFired
