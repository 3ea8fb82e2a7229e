# Prometheus alerts for reactive-redis-lock. List this file under rule_files, and put the address of your copy of the
# manual before each runbook_url.
#
# The rules expect times in seconds. Spring Boot's OTLP export sends milliseconds, unless you set
# management.otlp.metrics.export.base-time-unit=seconds.
#
# A lock's counters appear at its first use, so the first scrape may already include an event, which increase() misses.
# Each rule on a counter therefore has three cases:
#   1. It has risen in the last ten minutes.
#   2. It is positive and new: it was absent ten minutes ago, and not because the scrape failed. "up" lacks the label
#      "namespace" if only the application sets it.
#   3. It is positive in a process that is younger than that. It may have had the same value before the restart.
#
# A service is identified by its targets' labels "namespace" and "job". If another label separates your environments,
# put its name in place of "namespace". Namespaces that share their locks, as blue and green do, are one service: remove
# "namespace" from the rules for jobs and leaders, or they fire in the one whose instances only wait.
#
# No alert is critical for the lock named "cache". It belongs to single-flight caches, whose callers go on without it.
groups:
  - name: redislock
    rules:
      - alert: LockLost
        expr: |
          group by (namespace, job, lock, reason) (
            increase(redislock_losses_total{reason!="closed"}[10m]) > 0
            or (redislock_losses_total{reason!="closed"} > 0
              unless redislock_losses_total{reason!="closed"} offset 10m
              unless on (namespace, job, instance) up offset 10m == 0
              unless on (job, instance) up{namespace=""} offset 10m == 0)
            or (redislock_losses_total{reason!="closed"} > 0
              and on (namespace, job, instance) time() - process_start_time_seconds < 600)
          )
        labels:
          severity: '{{ if eq $labels.lock "cache" }}warning{{ else }}critical{{ end }}'
        annotations:
          summary: "The lock {{ $labels.lock }} was lost while it was held ({{ $labels.reason }})"
          runbook_url: losing-a-lock.md#reasons

      - alert: LockSuspect
        expr: |
          group by (namespace, job, lock) (
            increase(redislock_renewals_total{outcome="suspect"}[10m]) > 0
            or (redislock_renewals_total{outcome="suspect"} > 0
              unless redislock_renewals_total{outcome="suspect"} offset 10m
              unless on (namespace, job, instance) up offset 10m == 0
              unless on (job, instance) up{namespace=""} offset 10m == 0)
            or (redislock_renewals_total{outcome="suspect"} > 0
              and on (namespace, job, instance) time() - process_start_time_seconds < 600)
          )
        labels:
          severity: warning
        annotations:
          summary: "A renewal of the lock {{ $labels.lock }} has failed"
          runbook_url: losing-a-lock.md#failed-renewals

      - alert: LockStuck
        # Leaders hold their locks indefinitely: give them this name, or exclude theirs.
        expr: max by (namespace, job, instance, lock) (redislock_hold_oldest_seconds{lock!="leader"}) > 300
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has held the lock {{ $labels.lock }} for over five minutes"
          runbook_url: runbook.md#judge-the-holder

      - alert: LockUnavailable
        # Calls also fail while an instance shuts down, so it must still report them two minutes later.
        expr: |
          group by (namespace, job, instance, lock) (
            increase(redislock_acquire_seconds_count{outcome="unavailable"}[10m]) > 0
              and redislock_acquire_seconds_count{outcome="unavailable"} > 0
            or (redislock_acquire_seconds_count{outcome="unavailable"} > 0
              unless redislock_acquire_seconds_count{outcome="unavailable"} offset 10m
              unless on (namespace, job, instance) up offset 10m == 0
              unless on (job, instance) up{namespace=""} offset 10m == 0)
            or (redislock_acquire_seconds_count{outcome="unavailable"} > 0
              and on (namespace, job, instance) time() - process_start_time_seconds < 600)
          )
        for: 2m
        labels:
          severity: '{{ if eq $labels.lock "cache" }}warning{{ else }}critical{{ end }}'
        annotations:
          summary: "Calls have failed because the lock {{ $labels.lock }} was unavailable"
          runbook_url: troubleshooting.md

      - alert: LockCallsRefused
        expr: |
          group by (namespace, job, lock) (
            increase(redislock_refusals_total[10m]) > 0
            or (redislock_refusals_total > 0
              unless redislock_refusals_total offset 10m
              unless on (namespace, job, instance) up offset 10m == 0
              unless on (job, instance) up{namespace=""} offset 10m == 0)
            or (redislock_refusals_total > 0
              and on (namespace, job, instance) time() - process_start_time_seconds < 600)
          )
        labels:
          severity: warning
        annotations:
          summary: "Calls for the lock {{ $labels.lock }} were refused because too many were pending"
          runbook_url: overload.md#limits

  - name: redislock-jobs
    rules:
      # The outcomes that the ticks of each cron job have had in the last ten minutes, on any instance.
      - record: outcome:redislock_ticks:recent
        expr: |
          group by (namespace, job, task, outcome) (
            increase(redislock_ticks_total[10m]) > 0
            or (redislock_ticks_total > 0
              unless redislock_ticks_total offset 10m
              unless on (namespace, job, instance) up offset 10m == 0
              unless on (job, instance) up{namespace=""} offset 10m == 0)
            or (redislock_ticks_total > 0
              and on (namespace, job, instance) time() - process_start_time_seconds < 600)
          )

      # The cron jobs whose work has begun in the last ten minutes. No scrape sees a shutdown cut that work off.
      - record: task:redislock_ticks_started:recent
        expr: |
          group by (namespace, job, task) (
            increase(redislock_ticks_started_total[10m]) > 0
            or (redislock_ticks_started_total > 0
              unless redislock_ticks_started_total offset 10m
              unless on (namespace, job, instance) up offset 10m == 0
              unless on (job, instance) up{namespace=""} offset 10m == 0)
            or (redislock_ticks_started_total > 0
              and on (namespace, job, instance) time() - process_start_time_seconds < 600)
          )

      - alert: JobTickLost
        expr: outcome:redislock_ticks:recent{outcome=~"missed|cut_off"}
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ if eq $labels.outcome "missed" -}}
            An instance has missed a tick of the job {{ $labels.task }}, but another may have run it
            {{- else -}}
            A run of the job {{ $labels.task }} was cut off
            {{- end }}
          runbook_url: runbook.md#check-a-cron-tick

      - alert: JobWithoutSuccess
        # A run may take an hour. If you allow it more with autoRenew, add the difference to all three durations.
        expr: |
          group by (namespace, job, task) (
            outcome:redislock_ticks:recent offset 65m or task:redislock_ticks_started:recent offset 65m
          )
          unless on (namespace, job, task) max_over_time(outcome:redislock_ticks:recent{outcome="ran"}[70m])
        labels:
          severity: critical
        annotations:
          summary: "The job {{ $labels.task }} was due over an hour ago, and has not succeeded on any instance"
          runbook_url: runbook.md#check-a-cron-tick

  - name: redislock-leaders
    rules:
      - alert: LeaderNotWorking
        # Each subquery has 30 steps. The first needs two thirds of them without a leader. The second needs a failure in
        # the two minutes before each. A method that no instance reports any more has been removed.
        # An instance of an older version has no gauge, so add this rule once none of them can lead.
        expr: |
          (
            count_over_time((max by (namespace, job, task) (redislock_leader) == 0)[5m:10s]) >= 20
            or count_over_time(
              (sum by (namespace, job, task) (increase(redislock_leader_terms_total{outcome="failed"}[2m])) > 0)[5m:10s]
            ) >= 30
          )
          and on (namespace, job, task) redislock_leader
        labels:
          severity: critical
        annotations:
          summary: "For five minutes, {{ $labels.task }} has mostly had no leader, or has kept failing"
          runbook_url: leaders.md#monitoring
