import type { RunViolation } from "../../sim/engine/scenario.ts";

/** Which events explain a violation of the property. */
export type Subject = "votes" | "entries" | "clients" | "service";

export interface Property {
  /** What must hold, as a plain sentence. */
  readonly sentence: string;
  readonly subject: Subject;
}

/** The property of each checker. Source: each checker's doc comment in `src/sim/models/log/checker`. */
export const properties: { readonly [checker: string]: Property } = {
  availability: {
    subject: "service",
    sentence: "After a single fault, or on slow hardware, every client operation succeeds within its bound.",
  },
  "stable-leader": {
    subject: "service",
    sentence: "A group on slow hardware keeps its leader, and replaces a failed one within a few terms.",
  },
  "throughput-holds": {
    subject: "service",
    sentence: "A service uses its hardware, and keeps its throughput when it is offered more than it can do.",
  },
  "light-client-is-served": {
    subject: "service",
    sentence: "A client with a few small writes is served promptly, whatever other clients send.",
  },
  "few-unknown-outcomes": {
    subject: "service",
    sentence: "Under overload, the excess waits or is refused, and few writes have an unknown outcome.",
  },
  "batch-completes": {
    subject: "service",
    sentence: "Many calls at once all succeed if their timeout is long enough.",
  },
  "latency-recovers": {
    subject: "service",
    sentence: "Soon after an overload, writes are as fast as before.",
  },
  "bookies-catch-up": {
    subject: "service",
    sentence: "After an overload, every bookie catches up in the time that its backlog needs.",
  },
  "little-is-resent": {
    subject: "service",
    sentence: "Without faults, a process is rarely sent the same write twice.",
  },
  "transfer-uses-link": {
    subject: "service",
    sentence: "A large transfer takes at most twice as long as its link needs.",
  },
  "stored-as-reported": {
    subject: "service",
    sentence: "An acknowledged write is stored, a refused one is not, and none is stored twice.",
  },
  "event-versions": {
    subject: "service",
    sentence:
      "The versions of a stream have no gaps or duplicates, and a commit follows its expected version.",
  },
  "applied-commands-only": {
    subject: "service",
    sentence: "A tail of a program's log yields the commands that were applied, and none that was refused.",
  },
  "events-in-call-order": {
    subject: "service",
    sentence: "The appends of one client are stored in the order of its calls.",
  },
  "events-make-progress": {
    subject: "service",
    sentence: "Appends and reads of events succeed while the nodes and the link work.",
  },
  "events-once": {
    subject: "service",
    sentence:
      "An acknowledged append of events is stored once and stays readable, and a refused one is not stored.",
  },
  "jobs-added-once": {
    subject: "service",
    sentence: "A job or a scheduled run is added once, and not at all if its add was refused.",
  },
  "jobs-not-lost": {
    subject: "service",
    sentence: "An acknowledged job exists until a worker finishes it, and a scheduler always has a next run.",
  },
  "jobs-in-call-order": {
    subject: "service",
    sentence: "The adds of one client take effect in the order of its calls.",
  },
  "jobs-start-on-time": {
    subject: "service",
    sentence: "A job starts only when it is due, and a parent only after its children.",
  },
  "one-job-lock": {
    subject: "service",
    sentence:
      "A job has at most one valid lock, only its holder changes the job's state, and it is finished once.",
  },
  "locks-outlast-failures": {
    subject: "service",
    sentence: "Neither an outage, a failover nor a wrong clock ends a job's lock or makes the job stall.",
  },
  "job-limits": {
    subject: "service",
    sentence: "Concurrency, rate limits, deduplication and the limit of records hold.",
  },
  "job-completions": {
    subject: "service",
    sentence: "A worker is told whether its completion was stored, and events report it in order.",
  },
  "job-payloads": {
    subject: "service",
    sentence: "A job's data and its result arrive as they were stored, however old their entries are.",
  },
  "job-log-is-bounded": {
    subject: "service",
    sentence: "The log of jobs shrinks to about twice the payloads that are still needed.",
  },
  "job-calls-succeed": {
    subject: "service",
    sentence: "Adds of jobs succeed while the nodes and the link work.",
  },
  "same-outcomes": {
    subject: "service",
    sentence: "Every node computes the same outcome for a command, also after a restart from a snapshot.",
  },
  "projection-equals-state": {
    subject: "service",
    sentence: "A projection of the log has exactly the commands that the program has applied.",
  },
  "linearizable-queries": {
    subject: "service",
    sentence: "A query sees everything that any client had seen before it began.",
  },
  "calls-make-progress": {
    subject: "service",
    sentence: "Writes and reads succeed while the servers and the link work.",
  },
  "write-order": {
    subject: "service",
    sentence: "The acknowledged writes of a client are stored in the order of its calls.",
  },
  "every-request-is-answered": {
    subject: "service",
    sentence: "Every request gets a response, or its connection closes.",
  },
  "returns-to-idle": {
    subject: "service",
    sentence: "After a load, timers, open files and queued bytes return to their idle level.",
  },
  "latency-budget": {
    subject: "service",
    sentence: "Without faults, an operation takes no more round trips and syncs than its budget.",
  },
  "lock-exclusion": {
    subject: "service",
    sentence: "A holder's signal is aborted before another client acquires its lock.",
  },
  "lock-tokens": {
    subject: "service",
    sentence: "Each holder of a lock gets a higher token than those before it.",
  },
  "lock-order": {
    subject: "service",
    sentence: "The callers of one client get a lock in the order of their calls.",
  },
  "lock-kept": {
    subject: "service",
    sentence: "Without a fault, a holder keeps its lock.",
  },
  "lock-containers": {
    subject: "service",
    sentence: "A cancelled call leaves no container that the servers would keep.",
  },
  "lock-orphans": {
    subject: "service",
    sentence: "A client that has given up a lock leaves no znode in its queue.",
  },
  "metadata-responses": {
    subject: "service",
    sentence: "A metadata server sends exactly the responses and watch events that ZooKeeper would.",
  },
  "metadata-state": {
    subject: "service",
    sentence: "Every metadata server has the znodes and sessions that its log entries produce.",
  },
  "metadata-snapshots": {
    subject: "service",
    sentence: "A metadata snapshot restores exactly the state at which it began.",
  },
  "metadata-connections": {
    subject: "service",
    sentence: "A metadata server accepts, throttles and closes connections according to its limits.",
  },
  "metadata-status": {
    subject: "service",
    sentence: "The four-letter words report the server's true state.",
  },
  "metadata-transport": {
    subject: "service",
    sentence: "Frames within the size limit arrive unchanged and in order, and larger ones are refused.",
  },
  "metadata-progress": {
    subject: "service",
    sentence: "A metadata server that reaches a healthy majority responds in bounded time.",
  },
  "metadata-expiry": {
    subject: "service",
    sentence: "Silent sessions, empty containers and expired TTL znodes are removed in bounded time.",
  },
  "sessions-last": {
    subject: "service",
    sentence: "A session lasts for a full timeout after each request that was answered.",
  },
  "progress-during-faults": {
    subject: "service",
    sentence: "Every call completes while a connected, healthy majority exists.",
  },
  "retention-keeps-enough": {
    subject: "entries",
    sentence: "An entry is deleted only if it has expired or an operator has trimmed it.",
  },
  "trim-result": {
    subject: "service",
    sentence:
      "A trim moves the log's start as far as its snapshots allow, and a confirmed leader reports it.",
  },
  "catches-up": { subject: "service", sentence: "A node catches up soon after its fault ends." },
  "boundary-sizes": {
    subject: "service",
    sentence: "Entries from zero bytes to the limit are stored and delivered, and larger ones are refused.",
  },
  "election-safety": {
    subject: "votes",
    sentence: "A term has at most one leader, with the votes of a majority.",
  },
  "vote-durability": {
    subject: "votes",
    sentence: "A node votes for at most one candidate per term, even across crashes.",
  },
  "valid-campaign": {
    subject: "votes",
    sentence: "A node campaigns only if it has lost its leader, or for a leadership transfer.",
  },
  "valid-transfer": {
    subject: "votes",
    sentence:
      "A leader transfers leadership only to a node that has its whole log, and gives up after a timeout.",
  },
  "deposed-steps-down": {
    subject: "votes",
    sentence: "A leader steps down when a majority has moved to a newer term.",
  },
  "keeps-leading": { subject: "votes", sentence: "A leader keeps leading while a majority responds to it." },
  "last-resort": {
    subject: "votes",
    sentence: "A node that rejects appends leads only if no better node can.",
  },
  "hands-over": {
    subject: "votes",
    sentence: "A leader that rejects appends transfers leadership to a node that accepts them.",
  },
  "wiped-is-silent": {
    subject: "votes",
    sentence: "A directory votes and leads only once the log gives it the vote.",
  },
  "valid-membership-change": {
    subject: "votes",
    sentence:
      "A leader changes the membership by one vote at a time, commits each change before the next, and keeps a running majority.",
  },
  "uses-latest-membership": {
    subject: "votes",
    sentence: "A node uses the latest membership in its own log, committed or not.",
  },
  "duplicate-node-id": {
    subject: "votes",
    sentence: "While two directories respond under one node id, neither gains nor loses a vote.",
  },
  "leader-append-only": { subject: "entries", sentence: "A leader only appends to its own log." },
  "log-matching": {
    subject: "entries",
    sentence: "Logs that agree on one entry agree on all entries before it.",
  },
  "leader-completeness": { subject: "entries", sentence: "Every new leader has every committed entry." },
  "state-machine-safety": {
    subject: "entries",
    sentence: "All nodes apply the same entry at the same index.",
  },
  "committed-immutable": {
    subject: "entries",
    sentence: "A committed entry never changes and is never truncated.",
  },
  "commits-only-acked": {
    subject: "entries",
    sentence: "A leader commits only entries that a majority has acknowledged.",
  },
  "committed-durable-on-quorum": {
    subject: "entries",
    sentence: "An entry commits only once a majority has it on disk.",
  },
  "honest-sync": { subject: "entries", sentence: "Data that a node reports as synced is on its disk." },
  "synced-files-have-names": { subject: "entries", sentence: "A synced file can be found after a restart." },
  "synced-before-rename": {
    subject: "entries",
    sentence: "A file gets its final name only after it is synced.",
  },
  "removes-only-obsolete": {
    subject: "entries",
    sentence: "A file is removed or shortened only when synced data proves that it is obsolete.",
  },
  "valid-meta-write": {
    subject: "entries",
    sentence:
      "A write of the meta file keeps a synced copy, and records only what is already synced or committed.",
  },
  "valid-segment-write": {
    subject: "entries",
    sentence:
      "A write to a segment follows synced records, and overwrites only what a synced truncation or repair names.",
  },
  "valid-snapshot": {
    subject: "entries",
    sentence: "A snapshot is complete and synced before it is used, and is not ahead of the synced log.",
  },
  "retained-entries": {
    subject: "entries",
    sentence: "A member has every entry that the group retains, or reports that it is incomplete.",
  },
  "members-are-complete": {
    subject: "entries",
    sentence: "After the faults, every member has every entry that the group retains.",
  },
  "valid-bootstrap": {
    subject: "votes",
    sentence: "A directory becomes active only after every voter has the cluster id.",
  },
  "synced-before-send": {
    subject: "votes",
    sentence: "Whatever a message asserts is on its sender's disk.",
  },
  "valid-vote": {
    subject: "votes",
    sentence: "A node votes only for a candidate with an up-to-date log, and only without a live leader.",
  },
  "valid-replication": {
    subject: "entries",
    sentence: "A node replicates, truncates and commits only as the messages that it has received allow.",
  },
  "keeps-replicating": {
    subject: "entries",
    sentence: "A leader keeps sending entries to a follower that responds and lacks them.",
  },
  "valid-read-index": {
    subject: "clients",
    sentence: "A read is confirmed only by a leader that a majority has answered since the read arrived.",
  },
  "snapshot-is-offered": {
    subject: "entries",
    sentence: "A node offers its snapshot to a peer that has lost its own.",
  },
  "snapshot-is-sent": {
    subject: "entries",
    sentence: "A node sends the snapshot that it offers, also after a failed read.",
  },
  "valid-checkpoint": {
    subject: "service",
    sentence: "A bookie's checkpoint lists synced files, which hold every entry and fence that it covers.",
  },
  "valid-cookie": {
    subject: "service",
    sentence:
      "A bookie changes its cookie and its watermark only in ways that keep a loss or a restore detectable.",
  },
  "conditional-update": {
    subject: "service",
    sentence: "Every update of the metadata of a ledger or stream is conditional on its version.",
  },
  "recovery-is-proved": {
    subject: "service",
    sentence:
      "A recovery marks the ledger, fences every write set and proves the end before it closes the ledger.",
  },
  "replacement-is-fenced": {
    subject: "service",
    sentence: "A bookie joins a closed ledger only after it has fenced it.",
  },
  "writer-follows-metadata": {
    subject: "service",
    sentence: "A writer uses a bookie only after the ledger's metadata names it.",
  },
  "audit-is-proved": {
    subject: "service",
    sentence: "The auditor records as verified only the copies that it has listed.",
  },
  "writer-is-stopped-first": {
    subject: "service",
    sentence: "A stream's open ledger is deleted only after its writer was stopped.",
  },
  "log-terms": {
    subject: "entries",
    sentence: "The terms that a node keeps in memory equal those of its entries and its snapshot.",
  },
  "true-match": {
    subject: "entries",
    sentence: "A follower acknowledges an entry only if it has the leader's entry there.",
  },
  monotonic: { subject: "entries", sentence: "The terms and indexes of a running node never decrease." },
  "corrupt-node-does-not-ack": {
    subject: "entries",
    sentence: "A node acknowledges nothing after an entry that it cannot read, and does not vote or lead.",
  },
  "valid-log-start": {
    subject: "entries",
    sentence: "A log deletes its oldest entries only once a snapshot covers them.",
  },
  "no-false-corruption": {
    subject: "service",
    sentence: "A node reports corruption or failure only after a real disk fault.",
  },
  "no-needless-election": {
    subject: "votes",
    sentence: "No node campaigns against a leader that it can reach.",
  },
  "fails-only-with-cause": {
    subject: "service",
    sentence: "A node fails only after a failed write or sync, or after reads have failed for a long time.",
  },
  "failed-is-silent": {
    subject: "service",
    sentence: "A node whose disk has failed acknowledges nothing more.",
  },
  "broker-response": {
    subject: "service",
    sentence: "Every response of a broker equals the reference model's.",
  },
  "broker-entry": {
    subject: "service",
    sentence: "A broker appends exactly the entries that its requests and timers call for.",
  },
  "broker-state": {
    subject: "service",
    sentence: "Every broker has the state of the reference model after each entry.",
  },
  "held-format": {
    subject: "service",
    sentence: "While a member has compatibleWith, that release can read every directory of its group.",
  },
  "broker-index": { subject: "service", sentence: "A broker's index finds every retained message." },
  "broker-snapshot": {
    subject: "service",
    sentence: "A broker's state is the same after a snapshot is restored.",
  },
  "broker-leadership": {
    subject: "service",
    sentence: "A broker serves only as the leader, after it has applied all earlier entries.",
  },
  "broker-forwarding": {
    subject: "service",
    sentence: "A forwarded request is executed at most once, as its client, and in order.",
  },
  "broker-lock": {
    subject: "service",
    sentence: "No client gets a queue lock while another relies on it.",
  },
  "broker-drain": {
    subject: "service",
    sentence: "Producers and consumers do not notice the planned stop of a broker.",
  },
  "queue-delivery": {
    subject: "service",
    sentence: "Every stored job is completed or becomes a dead letter, and no refused job is delivered.",
  },
  "queue-content": {
    subject: "service",
    sentence: "A job keeps its id, topic, data, key and headers.",
  },
  "queue-order": {
    subject: "service",
    sentence: "No job is first delivered before the previous job of its key is settled.",
  },
  "queue-exclusion": {
    subject: "service",
    sentence: "No two jobs of a key run at once while their leases last.",
  },
  "queue-independence": {
    subject: "service",
    sentence: "The jobs of a healthy key are completed, however long other keys fail.",
  },
  "queue-pause": {
    subject: "service",
    sentence: "A job that is sent while its group is paused does not start until the group is resumed.",
  },
  "queue-lease": {
    subject: "service",
    sentence: "No handler has a live signal after its job has been delivered again.",
  },
  "queue-progress": {
    subject: "service",
    sentence: "On a slow link, a queue client wastes no delivery, and knows the outcome of most sends.",
  },
  "queue-outage": {
    subject: "service",
    sentence: "While a broker group is down, no key moves, and no call that needs the group succeeds.",
  },
  "queue-repair": {
    subject: "service",
    sentence: "A failed job records its error, and an operator's replay, discard or pause takes effect once.",
  },
  "queue-retention": {
    subject: "service",
    sentence: "Without a limit, no job expires before every group has finished it.",
  },
  "queue-worker": {
    subject: "service",
    sentence: "A worker keeps to its concurrency, attempts, backoff and leases.",
  },
  "push-lease": {
    subject: "service",
    sentence:
      "A push consumer keeps its messages while it runs, and no longer, across restarts of its proxy.",
  },
  "broker-registration": {
    subject: "service",
    sentence: "A broker keeps its registration at every name server up to date.",
  },
  "broker-progress": {
    subject: "service",
    sentence: "A broker responds, releases delayed messages and expires old ones without needless delay.",
  },
  "broker-availability": {
    subject: "service",
    sentence: "A broker group serves its clients while no fault affects it.",
  },
  "broker-transaction": {
    subject: "service",
    sentence: "A committed transaction enters its queue exactly once, and any other one never.",
  },
  "rebalance-notification": {
    subject: "service",
    sentence: "The members of a consumer group are notified when one joins or leaves.",
  },
  "name-server-response": {
    subject: "service",
    sentence: "A name server's routes follow from the registrations of connected brokers.",
  },
  "read-only": { subject: "entries", sentence: "A read-only node accepts no appends." },
  reserve: { subject: "entries", sentence: "A disk's reserved space is used only for internal entries." },
  "session-order": {
    subject: "clients",
    sentence: "All nodes open and evict the same client sessions, as the log determines.",
  },
  "append-once": {
    subject: "clients",
    sentence: "Every acknowledged append is in the log exactly once, at the index returned to its client.",
  },
  "linearizable-log": {
    subject: "clients",
    sentence: "A read shows everything that was acknowledged before it began.",
  },
  "tail-integrity": {
    subject: "clients",
    sentence: "A tail delivers every entry once, in order.",
  },
  "tails-catch-up": { subject: "service", sentence: "Every tail reaches the end of the log." },
  "valid-rejections": {
    subject: "service",
    sentence: "A client's call is rejected only for a valid reason, and only temporarily.",
  },
  "needless-refusal": {
    subject: "service",
    sentence: "Appends are rejected as disk-full only while a disk is full.",
  },
  "bounded-backlog": { subject: "clients", sentence: "Every backlog on a node stays within its limit." },
  "acknowledged-is-stored": {
    subject: "service",
    sentence: "An acknowledged entry or record stays at the position that was returned.",
  },
  "rejected-is-not-stored": {
    subject: "service",
    sentence: "A record that was refused is not in its stream.",
  },
  "written-once": { subject: "service", sentence: "A record is written at most once, and has one result." },
  "clients-keep-their-order": {
    subject: "service",
    sentence: "The records of one client are stored in call order.",
  },
  "one-owner-acknowledges": { subject: "service", sentence: "A stream has at most one segment in progress." },
  "txids-increase": {
    subject: "service",
    sentence: "A record has the chosen transaction id or its writer's time, and these never decrease.",
  },
  "readers-agree": {
    subject: "service",
    sentence: "A read delivers exactly the stored records from where it was asked to start.",
  },
  "segments-are-right": { subject: "service", sentence: "A segment's metadata matches its records." },
  "segments-are-listed": {
    subject: "service",
    sentence: "A list of a stream's segments has each one that existed throughout the call.",
  },
  "writer-table-is-complete": {
    subject: "service",
    sentence:
      "Each record is stamped with its own sequence number, and a checkpoint lists the last record of every client after its horizon.",
  },
  "counts-are-right": {
    subject: "service",
    sentence: "Record counts and sequence ids match the stream's records.",
  },
  "end-is-final": { subject: "service", sentence: "Nothing is written after the end of a stream." },
  "truncation-is-exact": {
    subject: "service",
    sentence: "Truncation hides exactly the requested records, permanently.",
  },
  "retention-is-exact": {
    subject: "service",
    sentence:
      "Only empty, truncated or expired segments are deleted, and the newest completed one stays listed.",
  },
  "backup-is-complete": {
    subject: "service",
    sentence:
      "A backup, and a restored cluster that clients accept, have every entry that was acknowledged before the backup began.",
  },
  "values-are-durable": {
    subject: "service",
    sentence:
      "A name server keeps every change of a value that it has acknowledged, and applies none that it has refused.",
  },
  "backup-has-one-writer": {
    subject: "service",
    sentence: "One writer commits each generation of a backup, and only one that stalls loses its lock.",
  },
  "backup-keeps-generations": {
    subject: "service",
    sentence:
      "A backup keeps the generations that its retention requires, even if a clock is wrong, and expires the rest.",
  },
  "backup-keeps-its-progress": {
    subject: "service",
    sentence: "A backup does not copy again what the failed attempt before it has copied.",
  },
  "backup-only-reads": {
    subject: "service",
    sentence: "A backup fences no ledger and changes no metadata.",
  },
  "restore-skips-nothing": {
    subject: "service",
    sentence: "A position that a client kept from before a restore never skips what is written after it.",
  },
  "restore-splits-no-group": {
    subject: "service",
    sentence: "Once a restored group has acknowledged a write, its former members acknowledge none.",
  },
  "lost-disk-splits-no-group": {
    subject: "service",
    sentence: "A member that has lost its disk acknowledges no write alone once its group can reach it.",
  },
  "backup-is-current": {
    subject: "service",
    sentence:
      "A node that reports itself current has stored every entry that was acknowledged before it was asked.",
  },
  "restore-keeps-acls": {
    subject: "service",
    sentence:
      "A restored cluster that clients accept has the ACLs that its source had when the backup began.",
  },
  "resets-only-restored-metadata": {
    subject: "service",
    sentence:
      "A reset deletes the ledgers and streams of restored metadata that nothing has used, and nothing else.",
  },
  "accepts-only-lost-entries": {
    subject: "service",
    sentence: "Unless it is forced, accepting a loss deletes only entries that no member has.",
  },
  "restore-issues-new-ids": {
    subject: "service",
    sentence: "A restored cluster issues no ledger id of its source, even one from after the backup.",
  },
  "namespace-is-right": {
    subject: "service",
    sentence: "Creating, listing and deleting streams have exactly their documented results.",
  },
  "stream-refusals": {
    subject: "service",
    sentence: "A call on a stream is refused only for a valid reason, with the right code.",
  },
  "stream-limits": {
    subject: "service",
    sentence: "Writers and their clients enforce their limits exactly.",
  },
  "segment-keeps-its-quorums": {
    subject: "service",
    sentence:
      "A new segment has the configured quorums, an ack quorum of registered bookies, and no bookie that is being decommissioned.",
  },
  "stream-rides-through": {
    subject: "service",
    sentence: "After a single fault, every append to a stream succeeds within its bound.",
  },
  "ownership-is-stable": {
    subject: "service",
    sentence: "A client that cannot reach a healthy proxy does not keep moving its streams.",
  },
  "resends-are-recognised": {
    subject: "service",
    sentence: "A resent record gets its position, and has an unknown outcome only if the evidence is gone.",
  },
  "stream-progress": {
    subject: "service",
    sentence: "An undisturbed proxy keeps acknowledging records, and every write has a result in time.",
  },
  "stream-resources-are-released": {
    subject: "service",
    sentence: "An operation on a stream releases what it has acquired.",
  },
  "owner-holds-the-lock": {
    subject: "service",
    sentence: "A proxy takes a stream over only with its oldest lock.",
  },
  "hand-over-is-paced": {
    subject: "service",
    sentence: "A stopping proxy releases a few streams at a time, and serves the others meanwhile.",
  },
  "proxy-stops-cleanly": {
    subject: "service",
    sentence: "A stopping proxy responds to its writes and closes its segments.",
  },
  "reference-outcomes": {
    subject: "service",
    sentence: "A program's outcomes are those of its reference model.",
  },
  "store-matches-model": {
    subject: "service",
    sentence: "A log's storage returns what was written, keeps what it synced, and can be repaired.",
  },
  "snapshot-is-exact": {
    subject: "service",
    sentence: "A program that is restored from a snapshot continues as the original does.",
  },
  "woken-queries": {
    subject: "service",
    sentence: "A command that makes a waiting query answerable wakes it.",
  },
  "one-snapshot-at-a-time": {
    subject: "service",
    sentence: "A node writes one copy of its program's state at a time.",
  },
  "answered-calls": {
    subject: "service",
    sentence: "Every call gets a prompt response after the faults end.",
  },
  convergence: { subject: "service", sentence: "All nodes converge on the same log after the faults end." },
  liveness: { subject: "service", sentence: "Appends resume after the faults end." },
  "majority-makes-progress": {
    subject: "service",
    sentence: "A majority serves its clients without the other nodes.",
  },
  "bookie-response": {
    subject: "service",
    sentence: "A bookie's response has the status and the fields that its model expects.",
  },
  "bookie-responds": {
    subject: "service",
    sentence: "An undisturbed bookie answers each request in time, and before it closes the connection.",
  },
  "bookie-refuses-with-cause": {
    subject: "service",
    sentence: "A bookie refuses valid requests exactly when a limit, its disk or its metadata requires it.",
  },
  "reader-is-woken": {
    subject: "service",
    sentence:
      "A bookie reports its tailing readers to the writer, which confirms its last entry there without delay.",
  },
  "bookie-lac": {
    subject: "service",
    sentence:
      "A bookie reports the highest last add confirmed that it has acknowledged, and none that it never received.",
  },
  "master-key": {
    subject: "service",
    sentence: "A bookie accepts a write or a fence only with the ledger's master key.",
  },
  "long-poll-waits": {
    subject: "service",
    sentence: "A long poll returns before its timeout only if the ledger has advanced or is fenced.",
  },
  "batch-read": {
    subject: "service",
    sentence: "A batch read returns as many consecutive entries as its limits allow, and no more.",
  },
  "fence-stays": {
    subject: "service",
    sentence: "A fence survives restarts of its bookie, and the loss of its disk.",
  },
  "fenced-rejects-adds": { subject: "service", sentence: "A fenced ledger accepts only recovery adds." },
  "stored-entry-stays": {
    subject: "service",
    sentence: "A bookie keeps every entry that it has acknowledged or served.",
  },
  "synced-before-response": {
    subject: "service",
    sentence: "A bookie confirms a write, a fence or a force only after the sync.",
  },
  "deletes-only-on-proof": {
    subject: "service",
    sentence: "A bookie deletes a ledger only if verified metadata shows that it was deleted.",
  },
  "refuses-wrong-files": {
    subject: "service",
    sentence: "A bookie does not start from old, empty or swapped directories.",
  },
  "restore-report": {
    subject: "service",
    sentence: "After a restore, a bookie reports only true orphans, and no id is issued again.",
  },
  "no-ledger-on-wrong-metadata": {
    subject: "service",
    sentence: "A bookie does not register as writable in foreign or restored metadata.",
  },
  "entry-as-written": {
    subject: "service",
    sentence: "An entry is read and copied exactly as it was appended.",
  },
  "acknowledged-in-order": {
    subject: "service",
    sentence: "Appends are acknowledged in the order of their ids.",
  },
  "acknowledged-keeps-its-ensemble": {
    subject: "service",
    sentence: "A new ensemble starts after the last acknowledged entry.",
  },
  "stored-on-ack-quorum": {
    subject: "service",
    sentence: "A confirmed entry is durable on an ack quorum of the bookies on which readers look for it.",
  },
  "replacement-is-locked": {
    subject: "service",
    sentence: "A bookie replaces another in a fragment only under the ledger's under-replication lock.",
  },
  "copy-is-read-back": {
    subject: "service",
    sentence: "A copy is read back before the metadata names it, and again before a decommission succeeds.",
  },
  "replacement-has-its-copies": {
    subject: "service",
    sentence: "A bookie replaces another in a fragment only after it has received the entries.",
  },
  "distinct-replicas": { subject: "service", sentence: "The bookies of an ensemble are distinct." },
  "reads-what-is-confirmed": {
    subject: "service",
    sentence: "A reader of an open ledger sees only confirmed entries.",
  },
  "reader-finds-the-end": {
    subject: "service",
    sentence: "A reader reaches the end of its range or of the ledger, and stops there.",
  },
  "what-was-read-stays": { subject: "service", sentence: "An entry that was read is never lost." },
  "closed-ledger-stays": {
    subject: "service",
    sentence: "A closed ledger never changes its last entry or its length.",
  },
  "exclusive-recovery": {
    subject: "service",
    sentence: "A ledger in recovery changes only by being closed.",
  },
  "ledger-length": {
    subject: "service",
    sentence: "The length of a closed ledger is the size of its entries.",
  },
  "ledgers-stay-whole": { subject: "service", sentence: "Every confirmed entry has an intact copy." },
  "ledger-metadata": {
    subject: "service",
    sentence: "Calls on ledgers return what the ledger's model expects.",
  },
  "ledger-errors": {
    subject: "service",
    sentence: "A call on a ledger fails exactly when it must, with the right code and advice on retrying.",
  },
  "ledger-progress": {
    subject: "service",
    sentence: "A call on a ledger completes while a quorum of its bookies is undisturbed.",
  },
  "ready-has-its-copies": {
    subject: "service",
    sentence: "A bookie is ready only when it has all of its entries.",
  },
  "replication-status": {
    subject: "service",
    sentence: "No bookie reports full replication while a lost entry has not been copied.",
  },
  "lost-entry-is-not-denied": {
    subject: "service",
    sentence: "A bookie that has lost an entry with its disk never reports that the entry does not exist.",
  },
  "decommissioned-holds-nothing": {
    subject: "service",
    sentence: "Once a bookie is decommissioned, no entry depends on it.",
  },
  "service-quiesces": {
    subject: "service",
    sentence: "A service finishes its work once the faults have ended.",
  },
  "bugs-are-reported": { subject: "service", sentence: "A bug in a background task stops its server." },
  "private-sessions": {
    subject: "service",
    sentence: "A client cannot reach another client's session by guessing its id.",
  },
  "right-server": {
    subject: "service",
    sentence:
      "A request is served only by the server that it is meant for, whichever has that server's address.",
  },
  "negotiated-batches": {
    subject: "service",
    sentence: "A client sends a batch of adds only on a connection whose bookie has allowed it.",
  },
  "no-needless-copy": {
    subject: "service",
    sentence: "Repair replaces only lost bookies, and copies only the entries that a bookie lacks.",
  },
  "no-needless-fence": {
    subject: "service",
    sentence: "Repair fences a writer only if one of its bookies is lost and a spare is available.",
  },
  determinism: { subject: "service", sentence: "Two runs of the same seed are identical." },
};

/**
 * Core's assertions that state the same property as a checker. Any other assertion is shown as its own text.
 */
export const assertedProperties: { readonly [invariant: string]: string } = {
  "a vote is never changed within its term (§5.2)": "vote-durability",
  "a term has at most one leader (§5.2, Election Safety)": "election-safety",
  "a leader never truncates its own log (§5.3, Leader Append-Only)": "leader-append-only",
  "a leader only appends to its own log (§5.3, Leader Append-Only)": "leader-append-only",
  "a committed entry is never truncated (§5.4, Leader Completeness)": "committed-immutable",
  "only entries of the leader's own term commit by counting (§5.4.2)": "committed-durable-on-quorum",
  "a term never goes backwards": "monotonic",
  "the commit index never goes backwards": "monotonic",
  "the commit index never goes back": "monotonic",
  "entries are applied in log order, each once": "monotonic",
};

/** The violated property, which is the same whether a checker or an assertion detected it. */
export function propertyOf({ checker, message }: Pick<RunViolation, "checker" | "message">): Property {
  if (checker === "exception") return { subject: "service", sentence: "No node throws an error." };
  if (checker === "assertion")
    return (
      properties[assertedProperties[message] ?? ""] ?? { subject: "entries", sentence: asSentence(message) }
    );
  // A custom service has its own checkers.
  return properties[checker] ?? { subject: "service", sentence: checker };
}

function asSentence(invariant: string): string {
  const plain = invariant.replace(/ \(§[^)]*\)$/, "");
  return `${plain.charAt(0).toUpperCase()}${plain.slice(1)}.`;
}
