# Each test has a faulty job and a healthy one. After 30 minutes, its alert must fire for the faulty job only.
# Run it with: promtool test rules alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: QuorumlogServerDown
    interval: 1m
    input_series:
      - { series: 'up{job="quorumlog-log",instance="a"}', values: 0x40 }
      - { series: 'up{job="quorumlog-ok",instance="b"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogServerDown",job="quorumlog-log"}', value: 1 }
          - { labels: '{alertname="QuorumlogServiceDown",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogServiceDown
    interval: 1m
    input_series:
      - { series: 'up{job="quorumlog-log",instance="a"}', values: 0x40 }
      - { series: 'up{job="quorumlog-ok",instance="b"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogServiceDown",job="quorumlog-log"}', value: 1 }
          - { labels: '{alertname="QuorumlogServerDown",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogServerRestarts
    interval: 1m
    input_series:
      - { series: 'process_start_time_seconds{job="quorumlog-log",instance="a"}', values: 0+60x40 }
      - { series: 'process_start_time_seconds{job="quorumlog-ok",instance="b"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogServerRestarts",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogEventLoopStalls
    interval: 1m
    input_series:
      - { series: 'quorumlog_event_loop_delay_max_seconds{job="quorumlog-log",instance="a"}', values: 0.4x40 }
      - { series: 'quorumlog_event_loop_delay_max_seconds{job="quorumlog-ok",instance="b"}', values: 0.02x40 }
      - { series: 'quorumlog_event_loop_delay_seconds{job="quorumlog-log",instance="a"}', values: 0.01x40 }
      - { series: 'quorumlog_event_loop_delay_seconds{job="quorumlog-ok",instance="b"}', values: 0.01x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogEventLoopStalls",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogFileDescriptorsLow
    interval: 1m
    input_series:
      - { series: 'process_open_fds{job="quorumlog-log",instance="a"}', values: 600x40 }
      - { series: 'process_open_fds{job="quorumlog-ok",instance="b"}', values: 60x40 }
      - { series: 'process_max_fds{job="quorumlog-log",instance="a"}', values: 1024x40 }
      - { series: 'process_max_fds{job="quorumlog-ok",instance="b"}', values: 1024x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogFileDescriptorsLow",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogCertificateExpires
    interval: 1m
    input_series:
      - { series: 'quorumlog_certificate_expiry_timestamp_seconds{job="quorumlog-log",instance="a"}', values: 864000x40 }
      - { series: 'quorumlog_certificate_expiry_timestamp_seconds{job="quorumlog-ok",instance="b"}', values: 8640000x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogCertificateExpires",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogBackgroundTaskFailing
    interval: 1m
    input_series:
      - { series: 'quorumlog_task_failing{job="quorumlog-bookie",instance="a",task="audit"}', values: 1x40 }
      - { series: 'quorumlog_task_failing{job="quorumlog-ok",instance="b",task="audit"}', values: 0x27 1x12 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogBackgroundTaskFailing",job="quorumlog-bookie"}', value: 1 }
  - name: QuorumlogWritesExceedCapacity
    interval: 1m
    input_series:
      - { series: 'quorumlog_admission_wait_seconds{job="quorumlog-log",instance="a",queue="appends"}', values: 2x40 }
      - { series: 'quorumlog_admission_refusals_total{job="quorumlog-broker",instance="b",queue="appends"}', values: 0+100x40 }
      - { series: 'quorumlog_admission_refusals_total{job="quorumlog-ok",instance="c",queue="appends"}', values: 100x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogWritesExceedCapacity",job="quorumlog-log"}', value: 1 }
          - { labels: '{alertname="QuorumlogWritesExceedCapacity",job="quorumlog-broker"}', value: 1 }
  - name: QuorumlogClocksDisagree
    interval: 1m
    input_series:
      - { series: 'quorumlog_clock_offset_seconds{job="quorumlog-log",instance="a",peer="n1"}', values: -90x40 }
      - { series: 'quorumlog_clock_offset_seconds{job="quorumlog-ok",instance="b",peer="n1"}', values: 2x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogClocksDisagree",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogLogNodeMemoryHigh
    interval: 1m
    input_series:
      - { series: 'process_resident_memory_bytes{job="quorumlog-log",instance="a"}', values: 700000000x40 }
      - { series: 'process_resident_memory_bytes{job="quorumlog-ok",instance="b"}', values: 200000000x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogLogNodeMemoryHigh",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogDiskFills
    interval: 1m
    input_series:
      - { series: 'quorumlog_disk_free_bytes{job="quorumlog-log",instance="a"}', values: 9000000000-2000000x40 }
      - { series: 'quorumlog_disk_free_bytes{job="quorumlog-ok",instance="b"}', values: 9000000000-100x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogDiskFills",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogDiskHangs
    interval: 1m
    input_series:
      - { series: 'quorumlog_disk_sync_waiting_seconds{job="quorumlog-log",instance="a"}', values: 0+60x40 }
      - { series: 'quorumlog_disk_sync_waiting_seconds{job="quorumlog-ok",instance="b"}', values: 0x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogDiskHangs",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogDiskSlow
    interval: 1m
    input_series:
      - { series: 'quorumlog_disk_sync_seconds_bucket{job="quorumlog-log",instance="a",le="0.025"}', values: 0x40 }
      - { series: 'quorumlog_disk_sync_seconds_bucket{job="quorumlog-ok",instance="b",le="0.025"}', values: 0+60x40 }
      - { series: 'quorumlog_disk_sync_seconds_bucket{job="quorumlog-log",instance="a",le="0.1"}', values: 0+60x40 }
      - { series: 'quorumlog_disk_sync_seconds_bucket{job="quorumlog-ok",instance="b",le="0.1"}', values: 0+60x40 }
      - { series: 'quorumlog_disk_sync_seconds_bucket{job="quorumlog-log",instance="a",le="+Inf"}', values: 0+60x40 }
      - { series: 'quorumlog_disk_sync_seconds_bucket{job="quorumlog-ok",instance="b",le="+Inf"}', values: 0+60x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogDiskSlow",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogNoLeader
    interval: 1m
    input_series:
      - { series: 'quorumlog_has_leader{job="quorumlog-log",instance="a"}', values: 0x40 }
      - { series: 'quorumlog_has_leader{job="quorumlog-ok",instance="b"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogNoLeader",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogLeaderUnstable
    interval: 1m
    input_series:
      - { series: 'quorumlog_term{job="quorumlog-log",instance="a"}', values: 0+2x40 }
      - { series: 'quorumlog_term{job="quorumlog-ok",instance="b"}', values: 3x20 4x20 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogLeaderUnstable",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogMemberDoesNotVote
    interval: 1m
    input_series:
      - { series: 'quorumlog_standing{job="quorumlog-log",instance="a",standing="failed"}', values: 1x40 }
      - { series: 'quorumlog_standing{job="quorumlog-ok",instance="b",standing="member"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogMemberDoesNotVote",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogLearnerStuck
    interval: 1m
    input_series:
      - { series: 'quorumlog_member_vote{job="quorumlog-log",instance="a",member="n3"}', values: 0x40 }
      - { series: 'quorumlog_member_vote{job="quorumlog-ok",instance="b",member="n3"}', values: 1x40 }
      - { series: 'up{job="quorumlog-log",instance="a"}', values: 1x40 }
      - { series: 'up{job="quorumlog-ok",instance="b"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogLearnerStuck",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogPeerDisconnected
    interval: 1m
    input_series:
      - { series: 'quorumlog_peer_connected{job="quorumlog-log",instance="a",peer="n1"}', values: 0x40 }
      - { series: 'quorumlog_peer_connected{job="quorumlog-ok",instance="b",peer="n1"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogPeerDisconnected",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogPeerRejected
    interval: 1m
    input_series:
      - { series: 'quorumlog_peer_changes_total{job="quorumlog-log",instance="a",change="refused"}', values: _x25 1x15 }
      - { series: 'quorumlog_peer_changes_total{job="quorumlog-ok",instance="b",change="refused"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogPeerRejected",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogMemberLags
    interval: 1m
    input_series:
      - { series: 'quorumlog_commit_index{job="quorumlog-log",instance="a"}', values: 0+600x40 }
      - { series: 'quorumlog_commit_index{job="quorumlog-log",instance="b"}', values: 0+300x40 }
      - { series: 'quorumlog_commit_index{job="quorumlog-ok",instance="c"}', values: 100+600x40 }
      - { series: 'quorumlog_commit_index{job="quorumlog-ok",instance="d"}', values: 0+600x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogMemberLags",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogDiskFailed
    interval: 1m
    input_series:
      - { series: 'quorumlog_disk_faults_total{job="quorumlog-log",instance="a",code="io"}', values: _x25 1x15 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogDiskFailed",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogRecordsCorrupt
    interval: 1m
    input_series:
      - { series: 'quorumlog_damaged_records_total{job="quorumlog-log",instance="a",change="found"}', values: 0+60x40 }
      - { series: 'quorumlog_damaged_records_total{job="quorumlog-ok",instance="b",change="found"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogRecordsCorrupt",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogMemberIncomplete
    interval: 1m
    input_series:
      - { series: 'quorumlog_missing_entries{job="quorumlog-log",instance="a"}', values: 5x40 }
      - { series: 'quorumlog_lost_entries{job="quorumlog-log",instance="a"}', values: 0x40 }
      - { series: 'quorumlog_missing_entries{job="quorumlog-ok",instance="b"}', values: 0x40 }
      - { series: 'quorumlog_lost_entries{job="quorumlog-ok",instance="b"}', values: 0x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogMemberIncomplete",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogEntriesLost
    interval: 1m
    input_series:
      - { series: 'quorumlog_missing_entries{job="quorumlog-log",instance="a"}', values: 5x40 }
      - { series: 'quorumlog_lost_entries{job="quorumlog-log",instance="a"}', values: 5x40 }
      - { series: 'quorumlog_missing_entries{job="quorumlog-ok",instance="b"}', values: 0x40 }
      - { series: 'quorumlog_lost_entries{job="quorumlog-ok",instance="b"}', values: 0x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogEntriesLost",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogDiskFull
    interval: 1m
    input_series:
      - { series: 'quorumlog_intake{job="quorumlog-log",instance="a",intake="full"}', values: 1x40 }
      - { series: 'quorumlog_intake{job="quorumlog-ok",instance="b",intake="open"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogDiskFull",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogCommitsSlow
    interval: 1m
    input_series:
      - { series: 'quorumlog_commit_seconds_bucket{job="quorumlog-log",instance="a",le="0.25"}', values: 0x40 }
      - { series: 'quorumlog_commit_seconds_bucket{job="quorumlog-ok",instance="b",le="0.25"}', values: 0+60x40 }
      - { series: 'quorumlog_commit_seconds_bucket{job="quorumlog-log",instance="a",le="1"}', values: 0+60x40 }
      - { series: 'quorumlog_commit_seconds_bucket{job="quorumlog-ok",instance="b",le="1"}', values: 0+60x40 }
      - { series: 'quorumlog_commit_seconds_bucket{job="quorumlog-log",instance="a",le="+Inf"}', values: 0+60x40 }
      - { series: 'quorumlog_commit_seconds_bucket{job="quorumlog-ok",instance="b",le="+Inf"}', values: 0+60x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogCommitsSlow",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogOverloaded
    interval: 1m
    input_series:
      - { series: 'quorumlog_refusals_total{job="quorumlog-log",instance="a",code="pending-full"}', values: 0+60x40 }
      - { series: 'quorumlog_refusals_total{job="quorumlog-ok",instance="b",code="pending-full"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogOverloaded",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogConnectionsRefused
    interval: 1m
    input_series:
      - { series: 'quorumlog_connections_refused_total{job="quorumlog-log",instance="a",reason="tls"}', values: 0+60x40 }
      - { series: 'quorumlog_connections_refused_total{job="quorumlog-ok",instance="b",reason="tls"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogConnectionsRefused",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogClientDoesNotRead
    interval: 1m
    input_series:
      - { series: 'quorumlog_client_changes_total{job="quorumlog-log",instance="a",change="unread"}', values: _x25 1x15 }
      - { series: 'quorumlog_client_changes_total{job="quorumlog-ok",instance="b",change="unread"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogClientDoesNotRead",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogSessionsEvicted
    interval: 1m
    input_series:
      - { series: 'quorumlog_session_changes_total{job="quorumlog-log",instance="a",change="evicted"}', values: 0+60x40 }
      - { series: 'quorumlog_session_changes_total{job="quorumlog-ok",instance="b",change="evicted"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogSessionsEvicted",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogMetadataLarge
    interval: 1m
    input_series:
      - { series: 'quorumlog_metadata_znodes{job="quorumlog-log",instance="a"}', values: 2000000x40 }
      - { series: 'quorumlog_metadata_znodes{job="quorumlog-ok",instance="b"}', values: 5000x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogMetadataLarge",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogMetadataRefusals
    interval: 1m
    input_series:
      - { series: 'quorumlog_metadata_refusals_total{job="quorumlog-log",instance="a",kind="connections"}', values: 0+60x40 }
      - { series: 'quorumlog_metadata_refusals_total{job="quorumlog-ok",instance="b",kind="connections"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogMetadataRefusals",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogBookieMetadataMismatch
    interval: 1m
    input_series:
      - { series: 'quorumlog_bookie_metadata_mismatch{job="quorumlog-log",instance="a"}', values: 1x40 }
      - { series: 'quorumlog_bookie_metadata_mismatch{job="quorumlog-ok",instance="b"}', values: 0x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogBookieMetadataMismatch",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogLedgersUnreadable
    interval: 1m
    input_series:
      - { series: 'quorumlog_bookie_unreadable_ledgers{job="quorumlog-log",instance="a"}', values: 0x26 1x14 }
      - { series: 'quorumlog_bookie_unreadable_ledgers{job="quorumlog-ok",instance="b"}', values: 0x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogLedgersUnreadable",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogLedgersUnderReplicated
    interval: 1m
    input_series:
      - { series: 'quorumlog_bookie_lacking_ledgers{job="quorumlog-log",instance="a"}', values: NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN 3x25 }
      - { series: 'quorumlog_bookie_lacking_ledgers{job="quorumlog-ok",instance="b"}', values: 0x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogLedgersUnderReplicated",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogBookieCorruption
    interval: 1m
    input_series:
      - { series: 'quorumlog_bookie_corruptions_total{job="quorumlog-log",instance="a",part="record"}', values: _x25 1x15 }
      - { series: 'quorumlog_bookie_corruptions_total{job="quorumlog-ok",instance="b",part="record"}', values: _x25 0x15 }
      - { series: 'quorumlog_bookie_corrupt_ledgers{job="quorumlog-log",instance="a"}', values: 0x40 }
      - { series: 'quorumlog_bookie_corrupt_ledgers{job="quorumlog-ok",instance="b"}', values: 0x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogBookieCorruption",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogBookieReadOnly
    interval: 1m
    input_series:
      - { series: 'quorumlog_bookie_read_only{job="quorumlog-log",instance="a"}', values: 1x40 }
      - { series: 'quorumlog_bookie_read_only{job="quorumlog-ok",instance="b"}', values: 0x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogBookieReadOnly",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogWriteProxyRefusals
    interval: 1m
    input_series:
      - { series: 'quorumlog_proxy_refusals_total{job="quorumlog-log",instance="a",code="timeout"}', values: 0+60x40 }
      - { series: 'quorumlog_proxy_refusals_total{job="quorumlog-ok",instance="b",code="timeout"}', values: 1x40 }
      - { series: 'quorumlog_proxy_refusals_total{job="quorumlog-ok",instance="b",code="not-owner"}', values: 0+60x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogWriteProxyRefusals",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogBrokerGroupInactive
    interval: 1m
    input_series:
      - { series: 'quorumlog_name_server_leaders{job="quorumlog-log",instance="a"}', values: 0x40 }
      - { series: 'quorumlog_name_server_leaders{job="quorumlog-ok",instance="b"}', values: 1x40 }
      - { series: 'quorumlog_name_server_groups{job="quorumlog-log",instance="a"}', values: 1x40 }
      - { series: 'quorumlog_name_server_groups{job="quorumlog-ok",instance="b"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogBrokerGroupInactive",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogBrokerNotRegistered
    interval: 1m
    input_series:
      - { series: 'quorumlog_broker_registered{job="quorumlog-log",instance="a",name_server="ns:9876"}', values: 0x40 }
      - { series: 'quorumlog_broker_registered{job="quorumlog-ok",instance="b",name_server="ns:9876"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogBrokerNotRegistered",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogBrokerDiskFull
    interval: 1m
    input_series:
      - { series: 'quorumlog_broker_disk_full{job="quorumlog-log",instance="a"}', values: 1x40 }
      - { series: 'quorumlog_broker_disk_full{job="quorumlog-ok",instance="b"}', values: 0x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogBrokerDiskFull",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogBrokerIndexCorrupt
    interval: 1m
    input_series:
      - { series: 'quorumlog_broker_index_corruptions_total{job="quorumlog-log",instance="a"}', values: 0+60x40 }
      - { series: 'quorumlog_broker_index_corruptions_total{job="quorumlog-ok",instance="b"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogBrokerIndexCorrupt",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogBrokerRetentionHeld
    interval: 1m
    input_series:
      - { series: 'quorumlog_broker_retention_held{job="quorumlog-log",instance="a"}', values: 1x40 }
      - { series: 'quorumlog_broker_retention_held{job="quorumlog-ok",instance="b"}', values: 0x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogBrokerRetentionHeld",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogLargeBacklog
    interval: 1m
    input_series:
      - { series: 'quorumlog_broker_overdue_bytes{job="quorumlog-broker",instance="a",consumer_group="c",topic="t"}', values: 300000000x40 }
      - { series: 'quorumlog_broker_overdue_bytes{job="quorumlog-ok",instance="b",consumer_group="c",topic="t"}', values: 1000000x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogLargeBacklog",job="quorumlog-broker"}', value: 1 }
  - name: QuorumlogUnfinishedMessagesExpire
    interval: 1m
    input_series:
      - { series: 'quorumlog_broker_expiring_messages{job="quorumlog-broker",instance="a",consumer_group="c",topic="t"}', values: 5x40 }
      - { series: 'quorumlog_broker_expiring_messages{job="quorumlog-ok",instance="b",consumer_group="c",topic="t"}', values: 5x20 stale }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogUnfinishedMessagesExpire",job="quorumlog-broker"}', value: 1 }
  - name: QuorumlogUnfinishedMessagesExpired
    interval: 1m
    input_series:
      - { series: 'quorumlog_broker_expired_messages{job="quorumlog-broker",instance="a",consumer_group="c",topic="t"}', values: 5x100 9x40 }
      - { series: 'quorumlog_broker_expired_messages{job="quorumlog-ok",instance="b",consumer_group="c",topic="t"}', values: 5x140 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 130m
        exp_samples:
          - { labels: '{alertname="QuorumlogUnfinishedMessagesExpired",job="quorumlog-broker"}', value: 1 }
  - name: QuorumlogTransactionsDiscarded
    interval: 1m
    input_series:
      - { series: 'quorumlog_broker_discarded_transactions_total{job="quorumlog-broker",instance="a"}', values: 0+60x40 }
      - { series: 'quorumlog_broker_discarded_transactions_total{job="quorumlog-ok",instance="b"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogTransactionsDiscarded",job="quorumlog-broker"}', value: 1 }
  - name: QuorumlogBrokerCommitsRefused
    interval: 1m
    input_series:
      - { series: 'quorumlog_broker_refused_commits_total{job="quorumlog-log",instance="a"}', values: 0+60x40 }
      - { series: 'quorumlog_broker_refused_commits_total{job="quorumlog-ok",instance="b"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogBrokerCommitsRefused",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogConsumerFallsBehind
    interval: 1m
    input_series:
      - { series: 'quorumlog_broker_consumer_lag{job="quorumlog-log",instance="a",consumer_group="c",topic="t"}', values: 20000+100x40 }
      - { series: 'quorumlog_broker_consumer_lag{job="quorumlog-ok",instance="b",consumer_group="c",topic="t"}', values: 90000-100x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogConsumerFallsBehind",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogConsumerGroupStopped
    interval: 1m
    input_series:
      # The leader changes after 28 minutes.
      - { series: 'quorumlog_broker_consumer_stopped{job="quorumlog-broker",instance="a",consumer_group="c",topic="t"}', values: 1x27 stale }
      - { series: 'quorumlog_broker_consumer_stopped{job="quorumlog-broker",instance="b",consumer_group="c",topic="t"}', values: _x28 1x12 }
      - { series: 'quorumlog_broker_consumer_stopped{job="quorumlog-ok",instance="c",consumer_group="c",topic="t"}', values: 1x20 stale }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogConsumerGroupStopped",job="quorumlog-broker"}', value: 1 }
  - name: QuorumlogDeadLetters
    interval: 1m
    input_series:
      - { series: 'quorumlog_broker_dead_letters{job="quorumlog-broker",instance="a",consumer_group="c"}', values: 1x40 }
      - { series: 'quorumlog_broker_dead_letters{job="quorumlog-broker",instance="b",consumer_group="c"}', values: 2x40 }
      - { series: 'quorumlog_broker_dead_letters{job="quorumlog-ok",instance="c",consumer_group="c"}', values: 5x20 0x20 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogDeadLetters",job="quorumlog-broker"}', value: 1 }
  - name: QuorumlogBrokerProxyErrors
    interval: 1m
    input_series:
      - { series: 'quorumlog_grpc_proxy_errors_total{job="quorumlog-log",instance="a",code="50001"}', values: 0+60x40 }
      - { series: 'quorumlog_grpc_proxy_errors_total{job="quorumlog-ok",instance="b",code="50001"}', values: 1x40 }
      - { series: 'quorumlog_grpc_proxy_errors_total{job="quorumlog-ok",instance="b",code="40300"}', values: 0+60x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogBrokerProxyErrors",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogAclFileInvalid
    interval: 1m
    input_series:
      - { series: 'quorumlog_acl_file_valid{job="quorumlog-log",instance="a"}', values: 0x40 }
      - { series: 'quorumlog_acl_file_valid{job="quorumlog-ok",instance="b"}', values: 1x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogAclFileInvalid",job="quorumlog-log"}', value: 1 }
  - name: QuorumlogBackupOld
    interval: 1m
    input_series:
      - { series: 'quorumlog_backup_timestamp_seconds{job="node",backup="/old"}', values: -50000x40 }
      - { series: 'quorumlog_backup_timestamp_seconds{job="node",backup="/future"}', values: 90000x40 }
      - { series: 'quorumlog_backup_timestamp_seconds{job="ok",backup="/new"}', values: -20000x40 }
      - { series: 'kube_cronjob_created{job="kube",cronjob="quorumlog-backup-log"}', values: -50000x40 }
      - { series: 'kube_cronjob_created{job="ok",cronjob="quorumlog-backup-log"}', values: -50000x40 }
      - { series: 'kube_cronjob_status_last_successful_time{job="ok",cronjob="quorumlog-backup-log"}', values: 0x40 }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="QuorumlogBackupOld",job="node"}', value: 2 }
          - { labels: '{alertname="QuorumlogBackupOld",job="kube"}', value: 1 }
