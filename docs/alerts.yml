# Alert rules for Prometheus. Every metric in them is one of docs/operations.md; a test sees to that.
groups:
  - name: railyard
    rules:
      - alert: RailyardRailDown
        expr: railyard_rail_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "rail {{ $labels.rail }} of {{ $labels.instance }} to {{ $labels.peer }} carries nothing"
          what_to_do: "Look at {{ $labels.local }} and {{ $labels.remote }}: cable, port, driver. Nothing is lost while another rail works."
      - alert: RailyardOneRailLeft
        expr: max by (instance, peer) (railyard_independent_paths) <= 1 and count by (instance, peer) (railyard_rail_up) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has one independent path or none to {{ $labels.peer }}"
          what_to_do: "The next failure is an outage: bring the other rails back, or run railyard check."
      - alert: RailyardRailFlaps
        expr: increase(railyard_rail_restarts_total[15m]) > 5
        labels: {severity: warning}
        annotations:
          summary: "rail {{ $labels.rail }} of {{ $labels.instance }} to {{ $labels.peer }} was lost more than five times in 15 minutes"
          what_to_do: "Take it out of Rails if it does not heal; each loss makes its probation longer, so it does little harm meanwhile."
      - alert: RailyardSlowFailover
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(railyard_failover_gap_seconds_bucket[15m]))) > 0.5
        labels: {severity: warning}
        annotations:
          summary: "failovers of {{ $labels.instance }} take longer than half a second"
          what_to_do: "Was another rail up at all? railyard_failover_stage_seconds says which stage is long."
      - alert: RailyardSuspicions
        expr: >-
          increase(railyard_events_total{kind="RailSuspect"}[15m]) > 20
          and on (instance) increase(railyard_events_total{kind="RailDown"}[15m]) < 1
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} suspects rails again and again, and none is down"
          what_to_do: "The machines or the limits are too tight: look at their load, or raise Health.Floor."
      - alert: RailyardWindowFull
        expr: rate(railyard_window_full_total[5m]) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} waits for {{ $labels.peer }} to process its messages"
          what_to_do: "The receiver is too slow for what it is sent; messages become dead letters after SendWait."
      - alert: RailyardRegionsRunOut
        expr: railyard_regions > 0.9 * railyard_regions_limit
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has registered nine tenths of the regions that it may"
          what_to_do: "Revoke what is not used any more, or raise MaxRegions."
      - alert: RailyardEventsMissed
        expr: increase(railyard_events_missed_total[15m]) > 0
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} had no time to count its events"
          what_to_do: "The numbers of failovers are too small; look at the machine's load."
