# Alert rules for all quorumlog servers. They expect one job per role and cluster, named as in prometheus.yml.
# Page an operator for the severity "critical", and review "warning" during working hours.
#
# A counter with a label such as "code" appears only with its first event, which increase() does not see.
# "X > 0 unless X offset 10m" covers that event.
groups:
  - name: quorumlog-servers
    rules:
      - alert: QuorumlogServerDown
        expr: up{job=~"quorumlog.*"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} does not respond.'
          description: Start the server, or check the network. "quorumlog status" shows what depends on it.
      - alert: QuorumlogServiceDown
        expr: max by (job) (up{job=~"quorumlog.*"}) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: No server of {{ $labels.job }} responds.
          description: Start the servers, or check the network.
      - alert: QuorumlogServerRestarts
        expr: changes(process_start_time_seconds{job=~"quorumlog.*"}[15m]) > 2
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} keeps restarting.'
          description: Read the last lines of its log before each exit.
      - alert: QuorumlogEventLoopStalls
        expr: |
          quorumlog_event_loop_delay_max_seconds > 0.25
          or quorumlog_event_loop_delay_seconds > 0.075
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} stalls, which can depose a leader.'
          description: Give the server more CPU or memory.
      - alert: QuorumlogFileDescriptorsLow
        expr: process_open_fds{job=~"quorumlog.*"} > process_max_fds / 2
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} uses over half of its file descriptors.'
          description: Raise the limit (LimitNOFILE, ulimit -n), and restart the server.
      - alert: QuorumlogCertificateExpires
        expr: quorumlog_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        labels: { severity: warning }
        annotations:
          summary: The certificate of {{ $labels.instance }}, or its CA, expires within 30 days.
          description: >-
            Run "quorumlog certs --renew", and copy the files to the server, which reloads them. If the CA
            expires, rotate it as docs/operate/security.md describes.
      - alert: QuorumlogBackgroundTaskFailing
        expr: quorumlog_task_failing == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The background task {{ $labels.task }} of {{ $labels.instance }} keeps failing.
          description: Run "quorumlog status" or read the server's log for the cause. The task retries automatically.
      - alert: QuorumlogWritesExceedCapacity
        expr: quorumlog_admission_wait_seconds > 0.5 or rate(quorumlog_admission_refusals_total[2m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Writes to {{ $labels.instance }} have exceeded its capacity for five minutes.
          description: Run "quorumlog status" for the limiting resource. Reduce the rate of writes, or add capacity.
      - alert: QuorumlogClocksDisagree
        expr: abs(quorumlog_clock_offset_seconds) > 30
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The clocks of {{ $labels.instance }} and {{ $labels.peer }} differ by more than 30 s.
          description: Synchronize the clocks. One wrong clock deletes no data, but it dates new data wrongly.
      - alert: QuorumlogLogNodeMemoryHigh
        expr: process_resident_memory_bytes{job="quorumlog-log"} > 640 * 1024 * 1024
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} exceeds the memory bound of a log node.'
          description: Restart it, and report a bug with the value of process_heap_used_bytes.
  - name: quorumlog-disks
    rules:
      - alert: QuorumlogDiskFills
        expr: predict_linear(quorumlog_disk_free_bytes[6h], 7 * 86400) < 0
        for: 20m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.instance }} will be full within a week.
          description: Enlarge the disk, or configure retention.
      - alert: QuorumlogDiskHangs
        expr: quorumlog_disk_sync_waiting_seconds > 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.instance }} does not complete syncs.
          description: Restart the server. If it recurs, replace the disk.
      - alert: QuorumlogDiskSlow
        expr: histogram_quantile(0.99, rate(quorumlog_disk_sync_seconds_bucket[5m])) > 0.03
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Syncs on {{ $labels.instance }} take over a tenth of the election timeout.
          description: Give the server a dedicated disk.
  - name: quorumlog-raft
    rules:
      - alert: QuorumlogNoLeader
        expr: max by (job, group) (quorumlog_has_leader) == 0
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: No member of group {{ $labels.group }} knows a leader, so writes fail.
          description: Start the members that are down. "quorumlog status" reports which are missing, and why.
      - alert: QuorumlogLeaderUnstable
        expr: max by (job, group) (delta(quorumlog_term[5m])) > 5
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The leader of group {{ $labels.group }} keeps changing.
          description: Check the network, the event loop delay, and the leader's sync latency.
      - alert: QuorumlogMemberDoesNotVote
        expr: quorumlog_standing{standing!="member"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} is {{ $labels.standing }}, so one more failure may stop its group.'
          description: Read the reason in /readyz, and see "Disk failures" in docs/operate/recover.md.
      - alert: QuorumlogLearnerStuck
        # The observers of a metadata ensemble never vote.
        expr: |
          max by (job, group, member) (quorumlog_member_vote) == 0
          and on (job) up{job!="quorumlog-metadata"}
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The learner {{ $labels.member }} of group {{ $labels.group }} has not caught up.
          description: '"quorumlog log members" shows the reason.'
      - alert: QuorumlogPeerDisconnected
        expr: quorumlog_peer_connected == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has no connection to its peer {{ $labels.peer }}.'
          description: Start the peer, or check the network. The server logs the reason.
      - alert: QuorumlogPeerRejected
        expr: |
          increase(quorumlog_peer_changes_total{change!="connected"}[10m]) > 0
          or quorumlog_peer_changes_total{change!="connected"} > 0 unless quorumlog_peer_changes_total{change!="connected"} offset 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} reports a peer as {{ $labels.change }}.'
          description: >-
            The peer has another configuration, certificate or directory, or opens too many connections.
            It may be an impostor. The server log names it.
      - alert: QuorumlogMemberLags
        expr: |
          quorumlog_commit_index
          < on (job, group) group_left max by (job, group) (quorumlog_commit_index offset 1m)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is over a minute behind its group.'
          description: Compare its sync latency with that of the others, and check the network.
      - alert: QuorumlogDiskFailed
        expr: |
          increase(quorumlog_disk_faults_total[10m]) > 0
          or quorumlog_disk_faults_total > 0 unless quorumlog_disk_faults_total offset 10m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has stopped participating after a disk failure.'
          description: See "Disk failures" in docs/operate/recover.md.
      - alert: QuorumlogRecordsCorrupt
        expr: |
          increase(quorumlog_damaged_records_total{change="found"}[10m]) > 0
          or quorumlog_damaged_records_total{change="found"} > 0 unless quorumlog_damaged_records_total{change="found"} offset 10m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} found corrupt records.'
          description: Make sure that its peers are up, so that it can repair them. If it recurs, replace the disk.
      - alert: QuorumlogMemberIncomplete
        expr: quorumlog_missing_entries > quorumlog_lost_entries
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} lacks retained entries.'
          description: It fetches them from its peers. Start all members, and replace no disk until it is complete.
      - alert: QuorumlogEntriesLost
        expr: quorumlog_lost_entries > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No member of {{ $labels.group }} has {{ $value }} of its retained entries.
          description: See "Incomplete members" in docs/operate/recover.md.
      - alert: QuorumlogDiskFull
        expr: quorumlog_intake{intake="full"} == 1
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.instance }} is full, except for its reserve.
          description: Delete other files or enlarge the disk. The server resumes automatically.
      - alert: QuorumlogCommitsSlow
        expr: histogram_quantile(0.99, rate(quorumlog_commit_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Commits of group {{ $labels.group }} are slow.
          description: Check for a missing member, then compare the sync latencies.
      - alert: QuorumlogOverloaded
        expr: rate(quorumlog_refusals_total{code="pending-full"}[2m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} rejects requests because a queue is full.'
          description: >-
            See which queue on the dashboard. For appends, batch them or use faster disks. For reads, use
            "linearizable: false" where stale reads are acceptable. For tails, spread them over the nodes.
      - alert: QuorumlogConnectionsRefused
        expr: rate(quorumlog_connections_refused_total[5m]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} keeps refusing connections: {{ $labels.reason }}.'
          description: >-
            Clients use a wrong protocol or certificate, or there are too many. The server log has
            details.
      - alert: QuorumlogClientDoesNotRead
        expr: |
          increase(quorumlog_client_changes_total{change="unread"}[10m]) > 0
          or quorumlog_client_changes_total{change="unread"} > 0 unless quorumlog_client_changes_total{change="unread"} offset 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} disconnected a client that does not read its responses.'
          description: The server log names the client.
      - alert: QuorumlogSessionsEvicted
        expr: rate(quorumlog_session_changes_total{change="evicted"}[5m]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} keeps evicting sessions, so a late retry may be rejected.'
          description: Reuse clients, or raise sessionsMax with a rolling restart. The leader's value applies.
  - name: quorumlog-metadata
    rules:
      - alert: QuorumlogMetadataLarge
        expr: quorumlog_metadata_znodes > 1000000 or quorumlog_metadata_watches > 1000000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} holds over a million znodes or watches in memory.'
          description: Look for a client that leaks them, or give the servers more memory and raise this threshold.
      - alert: QuorumlogMetadataRefusals
        expr: rate(quorumlog_metadata_refusals_total[5m]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} keeps refusing clients: {{ $labels.kind }}.'
          description: See "Refusals" in docs/operate/metadata.md.
  - name: quorumlog-streams
    rules:
      - alert: QuorumlogBookieMetadataMismatch
        expr: quorumlog_bookie_metadata_mismatch == 1
        labels: { severity: critical }
        annotations:
          summary: The metadata of {{ $labels.instance }} belongs to another cluster, or was restored.
          description: Read the reason in /readyz, and see docs/operate/recover.md. The bookie deletes nothing meanwhile.
      - alert: QuorumlogLedgersUnreadable
        expr: max by (job) (quorumlog_bookie_unreadable_ledgers) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Ledgers have entries without a reachable copy, so reads of them fail.
          description: Start the bookies that are down, with their disks. A new bookie does not help.
      - alert: QuorumlogLedgersUnderReplicated
        expr: max by (job) (quorumlog_bookie_lacking_ledgers) != 0
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: Ledgers lack copies, or no bookie can determine whether they do.
          description: Start the bookies that are down, or add one. Do not replace another disk meanwhile.
      - alert: QuorumlogBookieCorruption
        expr: |
          quorumlog_bookie_corrupt_ledgers > 0
          or increase(quorumlog_bookie_corruptions_total[10m]) > 0
          or quorumlog_bookie_corruptions_total > 0 unless quorumlog_bookie_corruptions_total offset 10m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} found corrupt entry logs.'
          description: Check the disk. The log names the files, ledgers and entries.
      - alert: QuorumlogBookieReadOnly
        expr: quorumlog_bookie_read_only == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is read-only.'
          description: >-
            Unless that is intended, its disk is full. Delete ledgers, enlarge the disk, or add a
            directory.
      - alert: QuorumlogWriteProxyRefusals
        expr: rate(quorumlog_proxy_refusals_total{code!="not-owner"}[2m]) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} keeps refusing records: {{ $labels.code }}.'
          description: The proxy logs the reason.
  - name: quorumlog-brokers
    rules:
      - alert: QuorumlogBrokerGroupInactive
        expr: quorumlog_name_server_leaders < quorumlog_name_server_groups
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: The name server {{ $labels.instance }} knows a broker group that has no leader.
          description: Start the brokers that are down. "quorumlog status" names the group.
      - alert: QuorumlogBrokerNotRegistered
        expr: quorumlog_broker_registered == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is not registered with {{ $labels.name_server }}.'
          description: Start the name server, or check the network and the certificates.
      - alert: QuorumlogBrokerDiskFull
        expr: quorumlog_broker_disk_full == 1
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.instance }} is too full for sends.
          description: See "Full disks" in docs/operate/brokers.md.
      - alert: QuorumlogBrokerIndexCorrupt
        expr: increase(quorumlog_broker_index_corruptions_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} found a corrupt index file.'
          description: The broker rebuilds it from the log. Check the disk.
      - alert: QuorumlogBrokerRetentionHeld
        expr: quorumlog_broker_retention_held == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} cannot delete expired messages.'
          description: Its log gives the reason. See "Retention" in docs/operate/brokers.md.
      - alert: QuorumlogLargeBacklog
        expr: max by (job, consumer_group, topic) (quorumlog_broker_overdue_bytes) >= 256 * 1024 * 1024
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'Unfinished messages of {{ or $labels.topic "a topic" }} take much space beyond the retention time.'
          description: Run "quorumlog status", which names the group and the remedy.
      - alert: QuorumlogUnfinishedMessagesExpire
        expr: max by (job, consumer_group, topic) (quorumlog_broker_expiring_messages) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'A retention limit will soon delete {{ $value }} unfinished messages of {{ or $labels.topic "a topic" }}.'
          description: Start or add consumers, or raise or remove fileReservedTime and retentionBytes.
      - alert: QuorumlogUnfinishedMessagesExpired
        expr: >-
          max by (job, consumer_group, topic) (quorumlog_broker_expired_messages)
          unless max by (job, consumer_group, topic) (quorumlog_broker_expired_messages)
          == max by (job, consumer_group, topic) (max_over_time(quorumlog_broker_expired_messages[1h] offset 1h))
        labels: { severity: critical }
        annotations:
          summary: 'A retention limit has deleted unfinished messages of {{ or $labels.topic "a topic" }}, {{ $value }} so far.'
          description: Without fileReservedTime and retentionBytes, unfinished messages never expire.
      - alert: QuorumlogTransactionsDiscarded
        expr: increase(quorumlog_broker_discarded_transactions_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has discarded a transaction that its producers did not decide.'
          description: The message is in the topic TRANS_CHECK_MAX_TIME_TOPIC. The broker's log has its id.
      - alert: QuorumlogBrokerCommitsRefused
        expr: increase(quorumlog_broker_refused_commits_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} refused to commit a transaction that had been rolled back or discarded.'
          description: The message is not delivered, and its producer may not know. The broker's log has its id.
      - alert: QuorumlogConsumerFallsBehind
        expr: quorumlog_broker_consumer_lag > 10000 and deriv(quorumlog_broker_consumer_lag[10m]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ or $labels.consumer_group "A consumer group" }} falls further behind on {{ or $labels.topic "a topic" }}.'
          description: Start or add consumers.
      - alert: QuorumlogConsumerGroupStopped
        expr: max by (job, consumer_group, topic) (quorumlog_broker_consumer_stopped) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ or $labels.consumer_group "A consumer group" }} gets no new messages of {{ or $labels.topic "a topic" }}, because too many are unacknowledged.'
          description: Fix the consumers that fail, or raise maxUnacknowledgedMessages.
      - alert: QuorumlogDeadLetters
        expr: sum by (job, consumer_group) (quorumlog_broker_dead_letters) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ or $labels.consumer_group "A consumer group" }} has {{ $value }} dead letters.'
          description: >-
            List them with "quorumlog topic dead-letters", fix the cause, and run "quorumlog topic replay".
      - alert: QuorumlogBrokerProxyErrors
        expr: rate(quorumlog_grpc_proxy_errors_total{code=~"5...."}[2m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} keeps failing calls with the code {{ $labels.code }}.'
          description: Check that it reaches the name servers and the brokers.
      - alert: QuorumlogAclFileInvalid
        expr: quorumlog_acl_file_valid == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The ACL file of {{ $labels.instance }} is invalid, and an earlier version is in force.
          description: Correct the file. The server log has the error.
  # The metrics come from "quorumlog backup --metrics-file" through the node exporter, and from kube-state-metrics.
  - name: quorumlog-backups
    rules:
      - alert: QuorumlogBackupOld
        # A date in the future comes from a wrong clock, and would hide the age.
        expr: |
          abs(time() - quorumlog_backup_timestamp_seconds) > 13 * 3600
          or time() - (
            kube_cronjob_status_last_successful_time{cronjob=~"quorumlog-backup.*"}
            or kube_cronjob_created{cronjob=~"quorumlog-backup.*"}
          ) > 13 * 3600
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'The backup {{ $labels.backup }}{{ $labels.cronjob }} is not proven to be newer than 13 hours.'
          description: Read the log of the backup job. It fails if its source is stale, if the backup would be incomplete, or if its generations have filled the destination. Check its clock too.
