"""What Tribe offers to those who have Prometheus and Grafana: alert rules and a board, both made from the tables below.

    python3 scripts/lib/harness/prometheus_files.py        writes alerts.yml and board.json in scripts/deploy/prometheus

Both packages ship the files. docs/prometheus links to their folder, for installations that read them from there.
"""
import json
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Any

FOLDER = Path(__file__).resolve().parents[3] / "scripts/deploy/prometheus"


@dataclass(frozen=True)
class Alert:
    name: str
    expression: str
    lasting: str
    severity: str
    summary: str


@dataclass(frozen=True)
class Panel:
    title: str
    # Unit names are Grafana's.
    unit: str
    # Legend and expression of each line.
    lines: tuple[tuple[str, str], ...]


NOT_PAUSED = " unless max by (queue) (tribe_jobs_paused) > 0"

# Leases and `GET /v1/jobs/{id}?wait` take as long as their callers ask, and the rest as long as their data flows.
WAITING_ROUTES = ("/v1/lease", "/v1/queues/{queue}/lease", "/v1/jobs/{id}", "/v1/listen", "/v1/events",
                  "/v1/breakers/stream", "/v1/metrics/stream", "/v1/backup", "/v1/restore")
NOT_WAITING = ",".join(f'route!="{route}"' for route in WAITING_ROUTES)

ALERTS = [
    # A node that is alone, or the last one, has no peer to report it. The second half covers a job of another name.
    Alert("TribeNodeNotScraped",
          'up{job="tribe"} == 0 or (up == 0 and on (job, instance) last_over_time(tribe_build_info[1d]))', "1m",
          "critical", "Prometheus cannot scrape {{ $labels.instance }}"),
    Alert("TribeNodeUnreachable", 'max by (member) (tribe_cluster_member_state{state="unreachable"}) > 0', "10s",
          "critical", "Node {{ $labels.member }} is unreachable"),
    Alert("TribeCondition", "max by (name) (tribe_condition) > 0", "1m",
          "warning", "The cluster has the condition {{ $labels.name }}"),
    Alert("TribeMemory", "tribe_memory_usage_ratio > 0.9", "1m",
          "critical", "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory"),
    Alert("TribeDisk", "max by (member) (tribe_disk_usage_ratio) > 0.85", "5m",
          "warning", "The disk of {{ $labels.member }} is {{ $value | humanizePercentage }} full"),
    Alert("TribeDiskFull", "max by (member) (tribe_disk_full) > 0", "0s",
          "critical", "{{ $labels.member }} has no disk space for new jobs or durable writes"),
    Alert("TribeBackupOverdue", "max(tribe_backup_overdue) > 0", "0s", "warning", "No backup has finished in time"),
    Alert("TribeStalls", "sum by (instance) (increase(tribe_loop_stalls_total[5m])) > 3", "0s",
          "warning", "{{ $labels.instance }} stalled several times in 5 minutes"),
    Alert("TribeErrors", "sum(tribe_app_errors_per_minute) > 10", "30s",
          "critical", "Applications report {{ $value }} errors a minute"),
    Alert("TribeOnlyFailing", "max by (route, operation) (tribe_app_failing) > 0", "0s",
          "critical", "{{ $labels.route }}{{ $labels.operation }} fails every time"),
    Alert("TribeSlowResponses",
          "sum(rate(tribe_app_request_seconds_total[2m])) / sum(rate(tribe_app_requests_total[2m])) > 1"
          " and sum(increase(tribe_app_requests_total[2m])) >= 100", "1m",
          "warning", "Applications take {{ $value | humanizeDuration }} to respond on average"),
    Alert("TribeBreakerOpen", "max by (name) (tribe_breaker_open) > 0", "0s",
          "warning", "The circuit breaker {{ $labels.name }} is open"),
    Alert("TribeJobsNoQuorum", "max(tribe_jobs_partitions_without_quorum) > 0", "10s",
          "critical", "{{ $value }} job partitions have lost their majority"),
    Alert("TribeJobsQuorumAtRisk", "max(tribe_jobs_partitions_at_risk) > 0", "1m",
          "warning", "{{ $value }} job partitions have too few undamaged replicas"),
    Alert("TribeJobsStalled", "max(tribe_jobs_automation_stalled) > 0", "1m",
          "critical", "Pushes or schedules stand still: tribe status says why"),
    Alert("TribeJobsLate", "max by (queue) (tribe_jobs_oldest_ready_seconds) > 900" + NOT_PAUSED, "0s",
          "warning", "A job of {{ $labels.queue }} has waited for {{ $value | humanizeDuration }}"),
    Alert("TribeKeyStandsStill", "max by (queue) (tribe_jobs_stalled_key_seconds) > 900", "0s",
          "warning", "A limit key of {{ $labels.queue }} has started no job for {{ $value | humanizeDuration }}"),
    Alert("TribeJobsWithoutWorkers",
          'sum by (queue) (tribe_jobs{state="ready"}) > 0 unless sum by (queue) (tribe_jobs{state="leased"}) > 0'
          " unless sum by (queue) (tribe_jobs_waiting_workers) > 0"
          " unless sum by (queue) (increase(tribe_jobs_completed_total[2m])) > 0"
          " unless sum by (queue) (increase(tribe_jobs_waits_total[2m])) > 0"
          " unless sum by (queue) (increase(tribe_jobs_failed_total[2m])) > 0" + NOT_PAUSED, "10m",
          "critical", "No worker takes the jobs of {{ $labels.queue }}"),
    Alert("TribePushFailing", "max by (queue) (tribe_push_failing) > 0", "30s",
          "critical", "The pushes of {{ $labels.queue }} keep failing"),
    Alert("TribeJobsFailing", "max by (queue) (tribe_jobs_failing) > 0", "30s",
          "critical", "The jobs of {{ $labels.queue }} keep failing"),
    Alert("TribeJobsFailed", "sum by (queue) (tribe_jobs_dead_recently) > 0", "0s",
          "warning", "{{ $value }} jobs of {{ $labels.queue }} died in the last 5 minutes"),
    Alert("TribeJobsExpired", "max by (queue) (tribe_jobs_expiring) > 0", "0s",
          "warning", "Jobs of {{ $labels.queue }} have expired before they could run"),
    Alert("TribeSequenceStuck", "max by (queue) (tribe_jobs_sequence_stuck) > 0", "0s",
          "critical", "Jobs of {{ $labels.queue }} wait behind an earlier one of their sequence"),
    Alert("TribeOutboxLate", "max by (database) (tribe_app_outbox_late) > 0", "0s",
          "critical", "Jobs are stuck in the outbox of {{ $labels.database }}"),
    Alert("TribeAlertTargetFailing", "max by (target) (tribe_alert_target_failing) > 0", "0s",
          "warning", "Tribe's own alerts do not reach {{ $labels.target }}"),
]

BOARD = {
    "Applications": [
        Panel("Requests", "reqps", (
            ("{{route}}", "sum by (route) (rate(tribe_app_requests_total[$__rate_interval]))"),)),
        Panel("Failed requests", "percentunit", (
            ("failed", ("sum(rate(tribe_app_request_errors_total[$__rate_interval]))"
             " / sum(rate(tribe_app_requests_total[$__rate_interval]))")),)),
        Panel("Average response time", "s", (
            ("{{route}}", ("sum by (route) (rate(tribe_app_request_seconds_total[$__rate_interval]))"
             " / sum by (route) (rate(tribe_app_requests_total[$__rate_interval]))")),)),
        Panel("Calls to other services that failed", "ops", (
            ("{{operation}}", "sum by (operation) (rate(tribe_app_operation_errors_total[$__rate_interval]))"),)),
    ],
    "Cache": [
        Panel("Hit rate", "percentunit", (
            ("hits", ("sum(rate(tribe_cache_hits_total[$__rate_interval])) / (sum(rate(tribe_cache_hits_total"
             "[$__rate_interval])) + sum(rate(tribe_cache_misses_total[$__rate_interval])))")),)),
        Panel("Reads", "ops", (
            ("hits", "sum(rate(tribe_cache_hits_total[$__rate_interval]))"),
            ("misses", "sum(rate(tribe_cache_misses_total[$__rate_interval]))"))),
        Panel("Memory", "bytes", (
            ("used", "sum(tribe_cache_memory_used_bytes)"), ("budget", "sum(tribe_cache_memory_budget_bytes)"))),
        Panel("Evictions", "ops", (
            ("{{queue}}", "sum by (queue) (rate(tribe_cache_evictions_total[$__rate_interval]))"),)),
    ],
    "Jobs and breakers": [
        Panel("Jobs that wait", "short", (
            ("{{queue}}", 'sum by (queue) (tribe_jobs{state="ready"})'),
            ("{{queue}}: held", 'sum by (queue) (tribe_jobs{state="held"}) > 0'))),
        Panel("Age of the oldest", "s", (
            ("{{queue}}", "max by (queue) (tribe_jobs_oldest_ready_seconds)"),
            ("{{queue}}: a key stands still", "max by (queue) (tribe_jobs_stalled_key_seconds) > 0"))),
        # A queue's counter moves with its leader, so a node that leads it again would add the jobs of its absence.
        # Each node's `(others)` stands for different queues, so those are summed.
        Panel("Jobs done", "ops", (
            ("{{queue}}",
             'rate((max by (queue) (tribe_jobs_completed_total{queue!="(others)"}))[$__rate_interval:15s])'),
            ("{{queue}}", 'sum by (queue) (rate(tribe_jobs_completed_total{queue="(others)"}[$__rate_interval]))'))),
        Panel("Open breakers", "short", (("{{name}}", "max by (name) (tribe_breaker_open)"),)),
    ],
    # The gauges are exact to about 3 %. The histograms' buckets cannot tell three seconds from five.
    "Times of jobs": [
        Panel("Wait, from due to started", "s", (
            ("{{queue}}: median", 'max by (queue) (tribe_job_recent_wait_seconds{percentile="50"})'),
            ("{{queue}}: p95", 'max by (queue) (tribe_job_recent_wait_seconds{percentile="95"})'))),
        Panel("Run time", "s", (
            ("{{queue}}: median", 'max by (queue) (tribe_job_recent_run_seconds{percentile="50"})'),
            ("{{queue}}: p95", 'max by (queue) (tribe_job_recent_run_seconds{percentile="95"})'))),
    ],
    "Nodes": [
        Panel("Memory", "percentunit", (("{{instance}}", "tribe_memory_usage_ratio"),)),
        Panel("Processor", "percentunit", (("{{instance}}", "rate(process_cpu_seconds_total[$__rate_interval])"),)),
        Panel("99% of HTTP requests within", "s", (
            ("{{instance}}", ("histogram_quantile(0.99, sum by (instance, le) "
             f"(rate(tribe_http_request_duration_seconds_bucket{{{NOT_WAITING}}}[$__rate_interval])))")),)),
        Panel("Partitions moving", "short", (("moving", "max(tribe_cluster_partitions_moving)"),)),
    ],
}

METRIC = re.compile(r"\b(?:tribe|process)_\w+")


def metrics() -> set[str]:
    """The names of all metrics that rules and board use."""
    expressions = [alert.expression for alert in ALERTS]
    expressions += [line for panels in BOARD.values() for panel in panels for _, line in panel.lines]
    return {name for expression in expressions for name in METRIC.findall(expression)}


def rules() -> str:
    """JSON strings are YAML too, whatever stands in them."""
    lines = ["# Made by scripts/lib/harness/prometheus_files.py.", "groups:", "  - name: tribe", "    rules:"]
    for alert in ALERTS:
        lines += [
            f"      - alert: {alert.name}", f"        expr: {json.dumps(alert.expression)}",
            f"        for: {alert.lasting}", f"        labels: {{severity: {alert.severity}}}",
            f"        annotations: {{summary: {json.dumps(alert.summary)}}}"]
    return "\n".join(lines) + "\n"


def board() -> str:
    """Compact JSON with a line for each panel."""
    panels: list[dict[str, Any]] = []
    top = 0
    for title, row in BOARD.items():
        panels.append({"type": "row", "title": title, "collapsed": False, "panels": [], "id": len(panels) + 1,
                       "gridPos": {"x": 0, "y": top, "w": 24, "h": 1}})
        width = 24 // len(row)
        for column, panel in enumerate(row):
            panels.append({
                "type": "timeseries", "title": panel.title, "id": len(panels) + 1,
                "datasource": {"uid": "${source}", "type": "prometheus"},
                "gridPos": {"x": column * width, "y": top + 1, "w": width, "h": 7},
                "fieldConfig": {"defaults": {"unit": panel.unit, "min": 0}, "overrides": []},
                "targets": [{"refId": chr(ord("A") + number), "legendFormat": legend, "expr": expression}
                            for number, (legend, expression) in enumerate(panel.lines)]})
        top += 8
    source = {"name": "source", "label": "Data source", "type": "datasource", "query": "prometheus"}
    return json.dumps({
        "title": "Tribe", "uid": "tribe", "tags": ["tribe"], "schemaVersion": 39, "refresh": "10s",
        "time": {"from": "now-1h", "to": "now"}, "templating": {"list": [source]}, "panels": panels},
        separators=(",", ":")).replace('{"type":', '\n{"type":') + "\n"


def main() -> None:
    FOLDER.mkdir(exist_ok=True)
    (FOLDER / "alerts.yml").write_text(rules())
    (FOLDER / "board.json").write_text(board())


if __name__ == "__main__":
    main()
