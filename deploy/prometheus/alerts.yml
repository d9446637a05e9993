# Alerts for Starling agents. Test changes with: promtool test rules alerts_test.yml
#
# No rule uses up == 0, because an agent exits when it has finished. None uses waiting time or influence, because a slow
# peer changes both in a healthy run.
groups:
  - name: starling
    rules:
      # An agent whose script has finished closes its links. The last two conditions exclude a peer whose blocks, with
      # their waiting, take more than a tenth of the 30 minutes.
      - alert: StarlingStalled
        expr: |
          changes(starling_steps_total[30m]) == 0
          and on (job, instance) starling_neighbors > 0
          and on (job, instance) starling_neighbors offset 30m > 0
          and on (job, instance) starling_block_duration_seconds_count{phase="compute"} >= 10
          and on (job, instance)
            sum by (job, instance) (starling_block_duration_seconds_sum)
            / on (job, instance) starling_block_duration_seconds_count{phase="compute"} < 180
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has taken no step for 30 minutes."
          description: Run starling status on that machine, and check whether its training script hangs.

      # Counting only agents that take steps excludes a single agent, and one that outlasts the others.
      - alert: StarlingIsolated
        expr: |
          (
            starling_run_info
            and on (job, instance) rate(starling_steps_total[5m]) > 0
            and on (job, instance) sum by (job, instance) (starling_neighbors) == 0
          )
          and on (job, run)
            count by (job, run) (starling_run_info and on (job, instance) rate(starling_steps_total[5m]) > 0) > 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} trains without neighbours while other agents of run {{ $labels.run }} train."
          description: Run starling doctor on that machine to see why it does not connect.

      # A member that finishes or is stopped announces it, and is not evicted.
      - alert: StarlingMemberLost
        expr: |
          count by (job, run) (
            starling_run_info
            and on (job, instance) increase(starling_membership_changes_total{change="evict"}[30m]) > 0
            and on (job, instance)
              starling_members{state="training"} < max_over_time(starling_members{state="training"}[35m])
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A member of run {{ $labels.run }} stopped responding and has not returned."
          description: Find the target that is down in Prometheus, and restart its agent or repair its network.

      - alert: StarlingRestarting
        expr: changes(process_start_time_seconds[30m]) >= 5 and on (job, instance) last_over_time(starling_run_info[5m])
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has restarted at least 5 times in 30 minutes."
          description: Read the end of the agent's output, and check whether the machine runs out of memory.

      - alert: StarlingModelsDiffer
        expr: count by (job, run) (count by (job, run, model_hash) (starling_run_info)) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Agents of run {{ $labels.run }} have different models and cannot train together."
          description: Give them the same train.task or training script, or give each model its own run name.

      - alert: StarlingCheckpointsFailing
        expr: |
          increase(starling_checkpoints_total{outcome="failed"}[30m]) > 0
          unless on (job, instance) increase(starling_checkpoints_total{outcome="ok"}[30m]) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot save checkpoints."
          description: Run starling status on that machine for the error, and check the free space in checkpoint.dir.

      - alert: StarlingMessagesRejected
        expr: increase(starling_rejected_messages_total[10m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps rejecting messages ({{ $labels.reason }})."
          description: Find the sender in the agent's output, and check its version, configuration and training.

      - alert: StarlingEventsDropped
        expr: increase(starling_events_dropped_total[10m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps losing lines of its event log."
          description: Free space for observe.events.file, or set observe.events.level to window.
