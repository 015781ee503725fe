import type { FaultStarts } from "../plan.ts";
import { clockJump } from "./clock-jump.ts";
import { clog } from "./clog.ts";
import { corruptLog } from "./corrupt-log.ts";
import { crashDuringBootstrap } from "./crash-during-bootstrap.ts";
import { crashNode } from "./crash-node.ts";
import { fullDisk } from "./full-disk.ts";
import { gracefulRestart } from "./graceful-restart.ts";
import { idleClients } from "./idle-clients.ts";
import { interleave } from "./interleave.ts";
import { laneLag } from "./lane-lag.ts";
import { partition } from "./partition.ts";
import { pause } from "./pause.ts";
import { powerLoss } from "./power-loss.ts";
import { readOutage } from "./read-outage.ts";
import { reuseAddresses } from "./reuse-addresses.ts";
import { secondFault } from "./second-fault.ts";
import { slowDisk } from "./slow-disk.ts";
import * as stepFaults from "./step-faults.ts";
import { wipe } from "./wipe.ts";

/** The faults that need no model of a service. */
export const machineFaults: FaultStarts = {
  ...stepFaults,
  clockJump,
  clog,
  corruptLog,
  crashDuringBootstrap,
  crashNode,
  fullDisk,
  gracefulRestart,
  idleClients,
  interleave,
  laneLag,
  partition,
  pause,
  powerLoss,
  readOutage,
  reuseAddresses,
  secondFault,
  slowDisk,
  wipe,
};
