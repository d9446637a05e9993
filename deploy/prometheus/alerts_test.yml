# promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - name: a healthy run, with one brief fault of each kind
    interval: 1m
    input_series:
      - series: 'starling_run_info{job="s", instance="a", run="lab", model_hash="m"}'
        values: 1x120
      - series: 'starling_run_info{job="s", instance="b", run="lab", model_hash="m"}'
        values: 1x120
      - series: 'starling_steps_total{job="s", instance="a"}'
        values: 0+60x120
      - series: 'starling_steps_total{job="s", instance="b"}'
        values: 0+60x120
      - series: 'starling_neighbors{job="s", instance="a", path="direct"}'
        values: 1x20 0 0 0 1x96
      - series: 'starling_block_duration_seconds_count{job="s", instance="a", phase="compute"}'
        values: 0+60x120
      - series: 'starling_block_duration_seconds_sum{job="s", instance="a", phase="compute"}'
        values: 0+60x120
      - series: 'starling_members{job="s", instance="a", state="training"}'
        values: 2x20 1 1 1 2x96
      - series: 'starling_membership_changes_total{job="s", instance="a", change="evict"}'
        values: 0x21 1x98
      - series: 'starling_checkpoints_total{job="s", instance="a", outcome="ok"}'
        values: 0+6x120
      - series: 'starling_checkpoints_total{job="s", instance="a", outcome="failed"}'
        values: 0x50 1x69
      - series: 'process_start_time_seconds{job="s", instance="b"}'
        values: 0x20 1300x99
      - series: 'starling_rejected_messages_total{job="s", instance="a", reason="size"}'
        values: 1x30 5x89
      - series: 'starling_events_dropped_total{job="s", instance="a", sink="events"}'
        values: 0x30 9x89
    promql_expr_test: &never
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[3h])', eval_time: 120m}

  - name: a finishes and exits, b finishes and stays, c trains on
    interval: 1m
    input_series:
      - series: 'starling_run_info{job="s", instance="a", run="lab", model_hash="m"}'
        values: 1x20 stale
      - series: 'starling_steps_total{job="s", instance="a"}'
        values: 0+60x20 stale
      - series: 'starling_neighbors{job="s", instance="a", path="direct"}'
        values: 2x20 stale
      - series: 'up{job="s", instance="a"}'
        values: 1x20 0x99
      - series: 'starling_run_info{job="s", instance="b", run="lab", model_hash="m"}'
        values: 1x120
      - series: 'starling_steps_total{job="s", instance="b"}'
        values: 0+60x20 1200x99
      - series: 'starling_neighbors{job="s", instance="b", path="direct"}'
        values: 2x30 0x89
      - series: 'starling_block_duration_seconds_count{job="s", instance="b", phase="compute"}'
        values: 0+60x20 1200x99
      - series: 'starling_block_duration_seconds_sum{job="s", instance="b", phase="compute"}'
        values: 0+60x20 1200x99
      - series: 'starling_checkpoints_total{job="s", instance="b", outcome="ok"}'
        values: 0+6x20 120x99
      - series: 'starling_checkpoints_total{job="s", instance="b", outcome="failed"}'
        values: 0x120
      - series: 'starling_run_info{job="s", instance="c", run="lab", model_hash="m"}'
        values: 1x120
      - series: 'starling_steps_total{job="s", instance="c"}'
        values: 0+60x120
      - series: 'starling_neighbors{job="s", instance="c", path="direct"}'
        values: 2x20 1x9 0x89
      - series: 'starling_members{job="s", instance="c", state="training"}'
        values: 3x20 2x99
      - series: 'starling_membership_changes_total{job="s", instance="c", change="evict"}'
        values: 0x120
    promql_expr_test: *never

  - name: a takes 40 minutes for a step, b waits for it, c is in its first block
    interval: 1m
    input_series:
      - series: 'starling_run_info{job="s", instance="a", run="lab", model_hash="m"}'
        values: 1x120
      - series: 'starling_steps_total{job="s", instance="a"}'
        values: 20x39 21x39 22x40
      - series: 'starling_neighbors{job="s", instance="a", path="direct"}'
        values: 2x120
      - series: 'starling_block_duration_seconds_count{job="s", instance="a", phase="compute"}'
        values: 20x39 21x39 22x40
      - series: 'starling_block_duration_seconds_sum{job="s", instance="a", phase="compute"}'
        values: 48000x39 50400x39 52800x40
      - series: 'starling_run_info{job="s", instance="b", run="lab", model_hash="m"}'
        values: 1x120
      - series: 'starling_steps_total{job="s", instance="b"}'
        values: 20x39 21x39 22x40
      - series: 'starling_neighbors{job="s", instance="b", path="direct"}'
        values: 2x120
      - series: 'starling_block_duration_seconds_count{job="s", instance="b", phase="compute"}'
        values: 20x39 21x39 22x40
      - series: 'starling_block_duration_seconds_sum{job="s", instance="b", phase="compute"}'
        values: 20x120
      - series: 'starling_block_duration_seconds_sum{job="s", instance="b", phase="wait"}'
        values: 48000x39 50400x39 52800x40
      - series: 'starling_run_info{job="s", instance="c", run="lab", model_hash="m"}'
        values: 1x120
      - series: 'starling_steps_total{job="s", instance="c"}'
        values: 0x120
      - series: 'starling_neighbors{job="s", instance="c", path="direct"}'
        values: 2x120
    promql_expr_test: *never

  - name: two runs of one agent each
    interval: 1m
    input_series:
      - series: 'starling_run_info{job="s", instance="a", run="lab", model_hash="m"}'
        values: 1x120
      - series: 'starling_steps_total{job="s", instance="a"}'
        values: 0+60x120
      - series: 'starling_neighbors{job="s", instance="a", path="direct"}'
        values: 0x120
      - series: 'starling_run_info{job="s", instance="b", run="other", model_hash="n"}'
        values: 1x120
      - series: 'starling_steps_total{job="s", instance="b"}'
        values: 0+60x120
      - series: 'starling_neighbors{job="s", instance="b", path="direct"}'
        values: 0x120
    promql_expr_test: *never

  - name: a script hangs
    interval: 1m
    input_series:
      - series: 'starling_steps_total{job="s", instance="a"}'
        values: 0+60x10 600x39 660+60x9
      - series: 'starling_neighbors{job="s", instance="a", path="direct"}'
        values: 1x60
      - series: 'starling_block_duration_seconds_count{job="s", instance="a", phase="compute"}'
        values: 0+60x10 600x49
      - series: 'starling_block_duration_seconds_sum{job="s", instance="a", phase="compute"}'
        values: 0+60x10 600x49
    alert_rule_test:
      - {alertname: StarlingStalled, eval_time: 38m}
      - alertname: StarlingStalled
        eval_time: 41m
        exp_alerts:
          - exp_labels: {severity: critical, job: s, instance: a}
            exp_annotations:
              summary: a has taken no step for 30 minutes.
              description: Run starling status on that machine, and check whether its training script hangs.
      - {alertname: StarlingStalled, eval_time: 52m}

  - name: an agent loses its links
    interval: 1m
    input_series:
      - series: 'starling_run_info{job="s", instance="a", run="lab", model_hash="m"}'
        values: 1x120
      - series: 'starling_run_info{job="s", instance="b", run="lab", model_hash="m"}'
        values: 1x120
      - series: 'starling_steps_total{job="s", instance="a"}'
        values: 0+60x60
      - series: 'starling_steps_total{job="s", instance="b"}'
        values: 0+60x60
      - series: 'starling_neighbors{job="s", instance="a", path="direct"}'
        values: 1x9 0x19 1x30
      - series: 'starling_neighbors{job="s", instance="b", path="direct"}'
        values: 1x60
    alert_rule_test:
      - {alertname: StarlingIsolated, eval_time: 19m}
      - alertname: StarlingIsolated
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: critical, job: s, instance: a, run: lab, model_hash: m}
            exp_annotations:
              summary: a trains without neighbours while other agents of run lab train.
              description: Run starling doctor on that machine to see why it does not connect.
      - {alertname: StarlingIsolated, eval_time: 31m}

  - name: a member is killed and later restarted
    interval: 1m
    input_series:
      - series: 'starling_run_info{job="s", instance="a", run="lab", model_hash="m"}'
        values: 1x120
      - series: 'starling_run_info{job="s", instance="b", run="lab", model_hash="m"}'
        values: 1x120
      - series: 'starling_members{job="s", instance="a", state="training"}'
        values: 3x9 2x14 3x30
      - series: 'starling_membership_changes_total{job="s", instance="a", change="evict"}'
        values: 0x10 1x49
      - series: 'starling_members{job="s", instance="b", state="training"}'
        values: 3x9 2x14 3x30
      - series: 'starling_membership_changes_total{job="s", instance="b", change="evict"}'
        values: 0x10 1x49
    alert_rule_test:
      - {alertname: StarlingMemberLost, eval_time: 15m}
      - alertname: StarlingMemberLost
        eval_time: 17m
        exp_alerts:
          - exp_labels: {severity: warning, job: s, run: lab}
            exp_annotations:
              summary: A member of run lab stopped responding and has not returned.
              description: Find the target that is down in Prometheus, and restart its agent or repair its network.
      - {alertname: StarlingMemberLost, eval_time: 26m}

  - name: an agent and another program restart every two minutes
    interval: 1m
    input_series:
      - series: 'starling_run_info{job="s", instance="a", run="lab", model_hash="m"}'
        values: 1x120
      - series: 'process_start_time_seconds{job="s", instance="a"}'
        values: 1 1 2 2 3 3 4 4 5 5 6x50
      - series: 'process_start_time_seconds{job="s", instance="other"}'
        values: 1 1 2 2 3 3 4 4 5 5 6x50
    alert_rule_test:
      - {alertname: StarlingRestarting, eval_time: 9m}
      - alertname: StarlingRestarting
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: s, instance: a}
            exp_annotations:
              summary: a has restarted at least 5 times in 30 minutes.
              description: Read the end of the agent's output, and check whether the machine runs out of memory.
      - {alertname: StarlingRestarting, eval_time: 45m}

  - name: two models share a run name
    interval: 1m
    input_series:
      - series: 'starling_run_info{job="s", instance="a", run="lab", model_hash="m"}'
        values: 1x120
      - series: 'starling_run_info{job="s", instance="b", run="lab", model_hash="n"}'
        values: 1x20 stale
    alert_rule_test:
      - {alertname: StarlingModelsDiffer, eval_time: 9m}
      - alertname: StarlingModelsDiffer
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: s, run: lab}
            exp_annotations:
              summary: Agents of run lab have different models and cannot train together.
              description: Give them the same train.task or training script, or give each model its own run name.
      - {alertname: StarlingModelsDiffer, eval_time: 22m}

  - name: the disk is full
    interval: 1m
    input_series:
      - series: 'starling_checkpoints_total{job="s", instance="a", outcome="ok"}'
        values: 0+6x10 60x39 66+6x9
      - series: 'starling_checkpoints_total{job="s", instance="a", outcome="failed"}'
        values: 0x10 6+6x39 240x9
    alert_rule_test:
      - {alertname: StarlingCheckpointsFailing, eval_time: 30m}
      - alertname: StarlingCheckpointsFailing
        eval_time: 47m
        exp_alerts:
          - exp_labels: {severity: critical, job: s, instance: a, outcome: failed}
            exp_annotations:
              summary: a cannot save checkpoints.
              description: Run starling status on that machine for the error, and check the free space in checkpoint.dir.
      - {alertname: StarlingCheckpointsFailing, eval_time: 52m}

  - name: a peer keeps sending invalid messages
    interval: 1m
    input_series:
      - series: 'starling_rejected_messages_total{job="s", instance="a", reason="size"}'
        values: 1+1x30 31x29
    alert_rule_test:
      - {alertname: StarlingMessagesRejected, eval_time: 14m}
      - alertname: StarlingMessagesRejected
        eval_time: 17m
        exp_alerts:
          - exp_labels: {severity: warning, job: s, instance: a, reason: size}
            exp_annotations:
              summary: a keeps rejecting messages (size).
              description: Find the sender in the agent's output, and check its version, configuration and training.
      - {alertname: StarlingMessagesRejected, eval_time: 45m}

  - name: the event log cannot be written
    interval: 1m
    input_series:
      - series: 'starling_events_dropped_total{job="s", instance="a", sink="events"}'
        values: 0+60x30 1800x29
    alert_rule_test:
      - {alertname: StarlingEventsDropped, eval_time: 14m}
      - alertname: StarlingEventsDropped
        eval_time: 17m
        exp_alerts:
          - exp_labels: {severity: warning, job: s, instance: a, sink: events}
            exp_annotations:
              summary: a keeps losing lines of its event log.
              description: Free space for observe.events.file, or set observe.events.level to window.
      - {alertname: StarlingEventsDropped, eval_time: 45m}
