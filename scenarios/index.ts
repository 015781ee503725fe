import type { Scenario } from "#sim/engine/scenario";
import { acceptLoss } from "./accept-loss.ts";
import { backupLock } from "./backup-lock.ts";
import { backupProof } from "./backup-proof.ts";
import { bitRot } from "./bit-rot.ts";
import { brokerBacklog } from "./broker-backlog.ts";
import { brokerDrain } from "./broker-drain.ts";
import { brokerFailover } from "./broker-failover.ts";
import { brokerOverload } from "./broker-overload.ts";
import { brokerOverloadFaults } from "./broker-overload-faults.ts";
import { brokerPartition } from "./broker-partition.ts";
import { brokerProxy } from "./broker-proxy.ts";
import { brokerRelocation } from "./broker-relocation.ts";
import { brokerReplaceDisks } from "./broker-replace-disks.ts";
import { brokerRestart } from "./broker-restart.ts";
import { brokerRetention } from "./broker-retention.ts";
import { checkpoint } from "./checkpoint.ts";
import { clock } from "./clock.ts";
import { corruptSnapshot } from "./corrupt-snapshot.ts";
import { diskError } from "./disk-error.ts";
import { diskFull } from "./disk-full.ts";
import { eventClients } from "./event-clients.ts";
import { events } from "./events.ts";
import { failover } from "./failover.ts";
import { growAndMove } from "./grow-and-move.ts";
import { growAndMoveLog } from "./grow-and-move-log.ts";
import { idle } from "./idle.ts";
import { jobClients } from "./job-clients.ts";
import { jobQueue } from "./job-queue.ts";
import { jobRepair } from "./job-repair.ts";
import { jobRetention } from "./job-retention.ts";
import { jobs } from "./jobs.ts";
import { killLeader } from "./kill-leader.ts";
import { latency } from "./latency.ts";
import { leases } from "./leases.ts";
import { ledger } from "./ledger.ts";
import { ledgerClients } from "./ledger-clients.ts";
import { ledgerCorruption } from "./ledger-corruption.ts";
import { ledgerDecommission } from "./ledger-decommission.ts";
import { ledgerDiskFull } from "./ledger-disk-full.ts";
import { ledgerFailover } from "./ledger-failover.ts";
import { ledgerLostDisk } from "./ledger-lost-disk.ts";
import { ledgerOutage } from "./ledger-outage.ts";
import { ledgerOverload } from "./ledger-overload.ts";
import { ledgerOverloadFaults } from "./ledger-overload-faults.ts";
import { ledgerPartition } from "./ledger-partition.ts";
import { ledgerProcedures } from "./ledger-procedures.ts";
import { ledgerReadonly } from "./ledger-readonly.ts";
import { ledgerRestore } from "./ledger-restore.ts";
import { ledgerSalvage } from "./ledger-salvage.ts";
import { ledgerUnreadable } from "./ledger-unreadable.ts";
import { limits } from "./limits.ts";
import { lockClients } from "./lock-clients.ts";
import { locks } from "./locks.ts";
import { logClients } from "./log-clients.ts";
import { logOverload } from "./log-overload.ts";
import { logOverloadFaults } from "./log-overload-faults.ts";
import { lostDisks } from "./lost-disk.ts";
import { members } from "./members.ts";
import { metadata } from "./metadata.ts";
import { metadataObservers } from "./metadata-observers.ts";
import { metadataOverload } from "./metadata-overload.ts";
import { metadataOverloadFaults } from "./metadata-overload-faults.ts";
import { metadataReplaceDisks } from "./metadata-replace-disks.ts";
import { minority } from "./minority.ts";
import { nameServerValues } from "./name-server-values.ts";
import { partitions } from "./partition.ts";
import { powerLoss } from "./power-loss.ts";
import { program } from "./program.ts";
import { programUpgrade } from "./program-upgrade.ts";
import { queueClients } from "./queue-clients.ts";
import { queueOutage } from "./queue-outage.ts";
import { readonly } from "./readonly.ts";
import { replaceDisks } from "./replace-disks.ts";
import { restore } from "./restore.ts";
import { restoreReset } from "./restore-reset.ts";
import { restoreRivals } from "./restore-rivals.ts";
import { retention } from "./retention.ts";
import { rivalTails } from "./rival-tails.ts";
import { singleFault } from "./single-fault.ts";
import { slowHardware } from "./slow-hardware.ts";
import { staleSoleVoter } from "./stale-sole-voter.ts";
import { store } from "./store.ts";
import { streamBackup } from "./stream-backup.ts";
import { streamClients } from "./stream-clients.ts";
import { streamFailover } from "./stream-failover.ts";
import { streamOperations } from "./stream-operations.ts";
import { streamOutage } from "./stream-outage.ts";
import { streamOverload } from "./stream-overload.ts";
import { streamOverloadFaults } from "./stream-overload-faults.ts";
import { streamPartition } from "./stream-partition.ts";
import { streamPause } from "./stream-pause.ts";
import { streamResend } from "./stream-resend.ts";
import { streamRetention } from "./stream-retention.ts";
import { streamTakeover } from "./stream-takeover.ts";
import { swarm } from "./swarm.ts";
import { trim } from "./trim.ts";
import { unequalMembers } from "./unequal-members.ts";
import { wiped } from "./wiped.ts";

/** Every scenario, smallest first. Add a new one here and in README.md. */
export const scenarios: readonly Scenario[] = [
  killLeader,
  failover,
  partitions,
  powerLoss,
  readonly,
  diskFull,
  bitRot,
  diskError,
  wiped,
  lostDisks,
  members,
  clock,
  rivalTails,
  idle,
  minority,
  limits,
  latency,
  singleFault,
  slowHardware,
  unequalMembers,
  store,
  program,
  programUpgrade,
  events,
  eventClients,
  jobs,
  jobClients,
  logClients,
  ledgerClients,
  streamClients,
  metadata,
  metadataObservers,
  locks,
  lockClients,
  leases,
  growAndMove,
  growAndMoveLog,
  brokerRelocation,
  restore,
  restoreRivals,
  staleSoleVoter,
  backupProof,
  metadataReplaceDisks,
  brokerReplaceDisks,
  ledgerUnreadable,
  restoreReset,
  acceptLoss,
  ledger,
  brokerFailover,
  brokerPartition,
  brokerRetention,
  brokerRestart,
  brokerDrain,
  queueClients,
  jobQueue,
  jobRetention,
  jobRepair,
  queueOutage,
  brokerProxy,
  brokerBacklog,
  ledgerFailover,
  ledgerReadonly,
  ledgerDiskFull,
  ledgerCorruption,
  ledgerSalvage,
  ledgerPartition,
  ledgerLostDisk,
  ledgerOutage,
  ledgerDecommission,
  ledgerRestore,
  ledgerProcedures,
  streamOperations,
  streamFailover,
  streamOutage,
  streamTakeover,
  streamPause,
  streamResend,
  streamRetention,
  streamBackup,
  backupLock,
  nameServerValues,
  retention,
  checkpoint,
  trim,
  corruptSnapshot,
  replaceDisks,
  streamPartition,
  logOverload,
  logOverloadFaults,
  metadataOverload,
  metadataOverloadFaults,
  brokerOverload,
  brokerOverloadFaults,
  ledgerOverload,
  ledgerOverloadFaults,
  streamOverload,
  streamOverloadFaults,
  swarm,
];
