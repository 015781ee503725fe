import type { Report } from "../../../engine/checker.ts";
import type { FaultStarts } from "../../../faults/plan.ts";
import type { Cluster } from "../cluster.ts";
import { aimedCrash, crashDuringTruncation } from "./aimed-crash.ts";
import { allReadOnly } from "./all-read-only.ts";
import { changeMembers } from "./change-members.ts";
import { corruptAfterShutdown } from "./corrupt-after-shutdown.ts";
import { corruptSnapshots } from "./corrupt-snapshots.ts";
import { corruptSuffix } from "./corrupt-suffix.ts";
import { crashDuringFetch } from "./crash-during-fetch.ts";
import { crashLeader } from "./crash-leader.ts";
import { delayHeartbeatResponses } from "./delay-heartbeat-responses.ts";
import { delayVoteRequests } from "./delay-vote-requests.ts";
import { diskError } from "./disk-error.ts";
import { divergentSuffixes } from "./divergent-suffixes.ts";
import { duplicateProcess } from "./duplicate-process.ts";
import { finalOutage } from "./final-outage.ts";
import { freezeLeader } from "./freeze-leader.ts";
import { hungDisk } from "./hung-disk.ts";
import { loadError } from "./load-error.ts";
import { loneAppend } from "./lone-append.ts";
import { loseTruncation } from "./lose-truncation.ts";
import { interruptMembershipChange, lostDisk } from "./lost-disk.ts";
import { nearlyFull } from "./nearly-full.ts";
import { readOnly } from "./read-only.ts";
import { replaceDisks } from "./replace-disks.ts";
import { sessionStorm } from "./session-storm.ts";
import { staleTermResponses } from "./stale-term-responses.ts";
import { strandEntry } from "./strand-entry.ts";
import { swapDisks } from "./swap-disks.ts";

/** The faults that are aimed at Raft groups and their files. */
export const logFaults = (cluster: Cluster, report: Report): FaultStarts => ({
  aimedCrash,
  allReadOnly,
  changeMembers,
  corruptAfterShutdown,
  corruptSnapshots,
  corruptSuffix,
  crashDuringFetch,
  crashDuringTruncation,
  crashLeader,
  delayHeartbeatResponses,
  delayVoteRequests,
  diskError,
  divergentSuffixes,
  duplicateProcess,
  finalOutage,
  freezeLeader,
  hungDisk,
  interruptMembershipChange,
  loadError,
  loneAppend,
  loseTruncation,
  lostDisk,
  nearlyFull,
  readOnly,
  replaceDisks: (world, every) => replaceDisks(world, every, cluster, report),
  sessionStorm,
  staleTermResponses,
  strandEntry,
  swapDisks,
});
