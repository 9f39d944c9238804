# Alert rules for Prometheus. `.ci/run alerts` tests each of them with promtool, the library's on series recorded from running nodes.
# Connections on the same pair of NICs count as one path. Drained rails have no railyard_rail_up, so they raise no alert.
groups:
  - name: railyard
    rules:
      - alert: RailyardPeerLost
        expr: railyard_peer_up == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $labels.peer }} on any rail"
          what_to_do: "Check the peer's process and host. The alert ends when the two reconnect, when a cluster removes the peer, or after an hour."
      - alert: RailyardRailDown
        expr: max without (rail) (railyard_rail_up) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the path from {{ $labels.local }} of {{ $labels.instance }} to {{ $labels.peer }} is down"
          what_to_do: "Look at {{ $labels.local }} and {{ $labels.remote }}: cable, port, driver. Nothing is lost while another rail works."
      - alert: RailyardOneRailLeft
        expr: >-
          railyard_independent_paths <= 1
          and count without (local) (max without (rail, remote) (railyard_rail_up)) > 1
          and count without (remote) (max without (rail, local) (railyard_rail_up)) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has one independent path or none to {{ $labels.peer }}"
          what_to_do: "The next failure is an outage: bring the other rails back, or run railyard check."
      - alert: RailyardRailFlaps
        expr: max without (rail) (increase(railyard_rail_restarts_total[15m]) and railyard_rail_up) > 5
        labels: {severity: warning}
        annotations:
          summary: "the path from {{ $labels.local }} of {{ $labels.instance }} to {{ $labels.peer }} failed more than five times in 15 minutes"
          what_to_do: "Take the NIC out of service with railyard drain, and check its cable and port."
      - alert: RailyardRailDegraded
        expr: min without (rail) (railyard_rail_degraded and ignoring (reason) max_over_time(railyard_rail_up[1m]) == 1) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the path from {{ $labels.local }} of {{ $labels.instance }} to {{ $labels.peer }} is {{ $labels.reason }}, and traffic avoids it"
          what_to_do: "railyard top has the figures. Check cable, port, link speed and congestion. If it is meant to be slow, make it a standby."
      - alert: RailyardSlowFailover
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(railyard_failover_gap_seconds_bucket[15m]))) > 0.5
        labels: {severity: warning}
        annotations:
          summary: "failovers of {{ $labels.instance }} take longer than half a second"
          what_to_do: "Was another rail up at all? railyard_failover_stage_seconds says which stage is long."
      - alert: RailyardSuspicions
        expr: >-
          increase(railyard_events_total{kind="RailSuspect"}[15m]) > 20
          and ignoring (kind) increase(railyard_events_total{kind="RailDown"}[15m]) < 1
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} repeatedly suspects rails, and none is down"
          what_to_do: "Check the CPU load of both hosts, or raise Health.Floor."
      - alert: RailyardWindowFull
        expr: rate(railyard_window_full_total[5m]) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} waits for {{ $labels.peer }} to process its messages"
          what_to_do: "The receiver is too slow for what it is sent; its senders wait, and lose messages once it is stuck or after SendWait."
      - alert: RailyardMessagesLost
        expr: increase(railyard_messages_lost_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} loses messages: {{ $labels.cause }}"
          what_to_do: "The node's log and its page name the actor and the peer. A few with the cause session_ended or unreachable are normal when a subscriber leaves: on a publisher, exclude those causes. If they go on, it still sends to a peer that has gone, and should watch its subscribers."
      - alert: RailyardActorBacklog
        expr: railyard_actor_backlog_age_seconds > 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "actor {{ $labels.actor }} of {{ $labels.instance }} is {{ $value | humanizeDuration }} behind"
          what_to_do: "railyard top shows who feeds it. If it processes nothing, its handler is stuck: take a goroutine dump."
      - alert: RailyardMemoryShort
        expr: >-
          sum without (use) (railyard_memory_used_bytes) > 0.8 * railyard_memory_limit_bytes
          or railyard_memory_paused_actors > 0 or railyard_memory_waiting_peers > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is short of memory for unprocessed messages"
          what_to_do: "railyard top names the actor, service or peer that holds it. Speed that up, or raise MaxMemory."
      - alert: RailyardActorRestarts
        expr: increase(railyard_actor_restarts_total[15m]) > 5
        labels: {severity: warning}
        annotations:
          summary: "actors of {{ $labels.instance }} were restarted more than five times in 15 minutes"
          what_to_do: "The node's page names the actors and their panics."
      - alert: RailyardSlowCalls
        expr: rate(railyard_peer_call_seconds_total[5m]) / ignoring (part) group_left () (rate(railyard_peer_calls_total[5m]) > 0) > 1
        for: 5m
        labels: {severity: info}
        annotations:
          summary: "calls from {{ $labels.instance }} to {{ $labels.peer }} average {{ $value | humanizeDuration }} in the part {{ $labels.part }}"
          what_to_do: "For credit or target, look at the peer's backlogs. For network, look at the rails."
      - alert: RailyardCallsFail
        expr: >-
          sum without (outcome) (increase(railyard_call_outcomes_total{outcome=~"not_run|unknown"}[5m]) > 10)
          / sum without (outcome) (increase(railyard_call_outcomes_total{outcome!="canceled"}[5m])) > 0.1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls from {{ $labels.instance }} to {{ or $labels.kind \"actors\" }} get no answer"
          what_to_do: "railyard top shows whether they have run. Look for a lost quorum or peer, an overloaded actor, a short deadline, or a changed reply type."
      - alert: RailyardNoQuorum
        expr: railyard_cluster_has_quorum == 0 unless railyard_cluster_left == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no quorum in its cluster, and runs no grains"
          what_to_do: "railyard top names the missing voters. Start the members that are down, or repair the network between them."
      - alert: RailyardQuorumLost
        expr: increase(railyard_cluster_quorum_losses_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has lost its quorum in the last 15 minutes, which stopped its grains"
          what_to_do: "The node's log has the reason. Check the network, the other members, and this host's CPU load."
      - alert: RailyardMemberRemoved
        expr: increase(railyard_cluster_removals_total{reason="failed"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has removed a silent member from its cluster"
          what_to_do: "The node's log names the member. Its grains start on the others. Bring it back before more failures cost the quorum."
      - alert: RailyardStoreUnusable
        expr: railyard_store_usable == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot use the store of its durable grains, and is not ready"
          what_to_do: "railyard top has the reason. Check the database, the network to it, and that all members have the same one."
      - alert: RailyardDurableWorkFails
        expr: railyard_store_failing > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} durable messages or reminders keep failing in the store of {{ $labels.instance }}"
          what_to_do: "The node's page lists them with their errors. Fix the handler, or drop them there. A sender's later messages to that grain wait."
      - alert: RailyardRegionsRunOut
        expr: railyard_regions > 0.9 * railyard_regions_limit
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than 90 % of MaxRegions"
          what_to_do: "Revoke what is not used any more, or raise MaxRegions."
      - alert: RailyardCertificateExpiring
        expr: railyard_certificate_status{status="expiring"} == 1
        labels: {severity: warning}
        annotations:
          summary: "the {{ $labels.use }} certificate of {{ $labels.instance }} expires soon"
          what_to_do: "Renew it. The node's log and /api/state have its subject and dates."
      - alert: RailyardCertificateInvalid
        expr: railyard_certificate_status{status="invalid"} == 1
        labels: {severity: critical}
        annotations:
          summary: "the {{ $labels.use }} certificate of {{ $labels.instance }} has expired or is not yet valid"
          what_to_do: "Renew it, or correct the clock. Until then, a rail that fails cannot reconnect."
      - alert: RailyardCertificateReloadFailed
        expr: railyard_certificate_reload_failed == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot load its changed TLS files"
          what_to_do: "The node's log names the file. The node uses the previous ones, and would not start again."
      - alert: RailyardEventsMissed
        expr: increase(railyard_events_missed_total[15m]) > 0
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} dropped events before counting them"
          what_to_do: "Failover counts are too low. Check the host's CPU load."
  - name: replicator
    rules:
      - alert: ReplicatorCopyDegraded
        expr: replicator_member_degraded == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the copy of {{ $labels.member }} is missing or lags, as seen from {{ $labels.instance }}"
          what_to_do: "replicator status names the cause and the remedy. The volume stops if it loses its majority."
      - alert: ReplicatorDiskFailed
        expr: max_over_time(replicator_disk_failed[5m]) == 1
        labels: {severity: critical}
        annotations:
          summary: "the disk of {{ $labels.instance }} hangs, returns errors or is much slower than the others"
          what_to_do: "The node's log has the reason. It rejoins by itself when the disk works again."
      - alert: ReplicatorFewMembers
        expr: replicator_members < 3
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the volume of {{ $labels.instance }} has too few members to survive the loss of one"
          what_to_do: "Add a node with replicator member add."
      - alert: ReplicatorDamagedBlocks
        expr: replicator_damaged_extents > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has blocks for which no good copy has been found"
          what_to_do: "Start the members that are down, or overwrite the blocks that replicator scrub lists."
