# Made by scripts/lib/harness/prometheus_files.py.
groups:
  - name: tribe
    rules:
      - alert: TribeNodeNotScraped
        expr: "up{job=\"tribe\"} == 0 or (up == 0 and on (job, instance) last_over_time(tribe_build_info[1d]))"
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Prometheus cannot scrape {{ $labels.instance }}"}
      - alert: TribeNodeUnreachable
        expr: "max by (member) (tribe_cluster_member_state{state=\"unreachable\"}) > 0"
        for: 10s
        labels: {severity: critical}
        annotations: {summary: "Node {{ $labels.member }} is unreachable"}
      - alert: TribeCondition
        expr: "max by (name) (tribe_condition) > 0"
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "The cluster has the condition {{ $labels.name }}"}
      - alert: TribeMemory
        expr: "tribe_memory_usage_ratio > 0.9"
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory"}
      - alert: TribeDisk
        expr: "max by (member) (tribe_disk_usage_ratio) > 0.85"
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The disk of {{ $labels.member }} is {{ $value | humanizePercentage }} full"}
      - alert: TribeDiskFull
        expr: "max by (member) (tribe_disk_full) > 0"
        for: 0s
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.member }} has no disk space for new jobs or durable writes"}
      - alert: TribeBackupOverdue
        expr: "max(tribe_backup_overdue) > 0"
        for: 0s
        labels: {severity: warning}
        annotations: {summary: "No backup has finished in time"}
      - alert: TribeStalls
        expr: "sum by (instance) (increase(tribe_loop_stalls_total[5m])) > 3"
        for: 0s
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} stalled several times in 5 minutes"}
      - alert: TribeErrors
        expr: "sum(tribe_app_errors_per_minute) > 10"
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "Applications report {{ $value }} errors a minute"}
      - alert: TribeOnlyFailing
        expr: "max by (route, operation) (tribe_app_failing) > 0"
        for: 0s
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.route }}{{ $labels.operation }} fails every time"}
      - alert: TribeSlowResponses
        expr: "sum(rate(tribe_app_request_seconds_total[2m])) / sum(rate(tribe_app_requests_total[2m])) > 1 and sum(increase(tribe_app_requests_total[2m])) >= 100"
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "Applications take {{ $value | humanizeDuration }} to respond on average"}
      - alert: TribeBreakerOpen
        expr: "max by (name) (tribe_breaker_open) > 0"
        for: 0s
        labels: {severity: warning}
        annotations: {summary: "The circuit breaker {{ $labels.name }} is open"}
      - alert: TribeJobsNoQuorum
        expr: "max(tribe_jobs_partitions_without_quorum) > 0"
        for: 10s
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} job partitions have lost their majority"}
      - alert: TribeJobsQuorumAtRisk
        expr: "max(tribe_jobs_partitions_at_risk) > 0"
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} job partitions have too few undamaged replicas"}
      - alert: TribeJobsStalled
        expr: "max(tribe_jobs_automation_stalled) > 0"
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Pushes or schedules stand still: tribe status says why"}
      - alert: TribeJobsLate
        expr: "max by (queue) (tribe_jobs_oldest_ready_seconds) > 900 unless max by (queue) (tribe_jobs_paused) > 0"
        for: 0s
        labels: {severity: warning}
        annotations: {summary: "A job of {{ $labels.queue }} has waited for {{ $value | humanizeDuration }}"}
      - alert: TribeKeyStandsStill
        expr: "max by (queue) (tribe_jobs_stalled_key_seconds) > 900"
        for: 0s
        labels: {severity: warning}
        annotations: {summary: "A limit key of {{ $labels.queue }} has started no job for {{ $value | humanizeDuration }}"}
      - alert: TribeJobsWithoutWorkers
        expr: "sum by (queue) (tribe_jobs{state=\"ready\"}) > 0 unless sum by (queue) (tribe_jobs{state=\"leased\"}) > 0 unless sum by (queue) (tribe_jobs_waiting_workers) > 0 unless sum by (queue) (increase(tribe_jobs_completed_total[2m])) > 0 unless sum by (queue) (increase(tribe_jobs_waits_total[2m])) > 0 unless sum by (queue) (increase(tribe_jobs_failed_total[2m])) > 0 unless max by (queue) (tribe_jobs_paused) > 0"
        for: 10m
        labels: {severity: critical}
        annotations: {summary: "No worker takes the jobs of {{ $labels.queue }}"}
      - alert: TribePushFailing
        expr: "max by (queue) (tribe_push_failing) > 0"
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "The pushes of {{ $labels.queue }} keep failing"}
      - alert: TribeJobsFailing
        expr: "max by (queue) (tribe_jobs_failing) > 0"
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "The jobs of {{ $labels.queue }} keep failing"}
      - alert: TribeJobsFailed
        expr: "sum by (queue) (tribe_jobs_dead_recently) > 0"
        for: 0s
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} jobs of {{ $labels.queue }} died in the last 5 minutes"}
      - alert: TribeJobsExpired
        expr: "max by (queue) (tribe_jobs_expiring) > 0"
        for: 0s
        labels: {severity: warning}
        annotations: {summary: "Jobs of {{ $labels.queue }} have expired before they could run"}
      - alert: TribeSequenceStuck
        expr: "max by (queue) (tribe_jobs_sequence_stuck) > 0"
        for: 0s
        labels: {severity: critical}
        annotations: {summary: "Jobs of {{ $labels.queue }} wait behind an earlier one of their sequence"}
      - alert: TribeOutboxLate
        expr: "max by (database) (tribe_app_outbox_late) > 0"
        for: 0s
        labels: {severity: critical}
        annotations: {summary: "Jobs are stuck in the outbox of {{ $labels.database }}"}
      - alert: TribeAlertTargetFailing
        expr: "max by (target) (tribe_alert_target_failing) > 0"
        for: 0s
        labels: {severity: warning}
        annotations: {summary: "Tribe's own alerts do not reach {{ $labels.target }}"}
