// Faults that concentrate `interleave` on some call sites.
import type { FaultControls } from "../fault-controls.ts";
import { type Every, nodeNamed } from "../helpers.ts";
import { interfereWithSteps, rareSites, type StepTarget } from "./interleave.ts";

type StartFault = (world: FaultControls, every: Every) => void;

/** @param oneIn each occurrence takes this share of the sites, so that it also reaches late steps of a sequence. */
function at(pattern: RegExp, oneIn: number, target: Omit<StepTarget, "sitesOf">): StartFault {
  return (world, every) =>
    interfereWithSteps(world, every, {
      ...target,
      sitesOf:
        (n) =>
        ({ name, hash }) =>
          (hash + world.seed + n) % oneIn === 0 && pattern.test(name),
    });
}

export const snapshotCrash: StartFault = at(/snapshot|after (restored|start)$/, 7, {
  kind: "snapshot-crash",
  interferences: ["crash"],
});

export const removalCrash: StartFault = at(/^remove \S*segment-#( |$)/, 1, {
  kind: "removal-crash",
  interferences: ["crash"],
});

export const interruptDownload: StartFault = at(/^(?!remove).*snapshot(\.part|-# after receive want)/, 2, {
  kind: "interrupt-download",
  interferences: ["crash-peer", "change-leader", "delay", "fail"],
});

export const interruptHandOver: StartFault = at(/./, 3, {
  kind: "hand-over",
  ignores: ({ isHandOver }) => !isHandOver,
  interferences: ["delay", "lose", "pause", "crash", "compete", "compete-and-lose"],
});

export const rollCrash: StartFault = at(/^(create|rename) \S*segment-/, 2, {
  kind: "roll-crash",
  interferences: ["kill-then-lose-power"],
});

export const lateTransfer: StartFault = at(/^send timeout-now/, 1, {
  kind: "late-transfer",
  interferences: ["delay"],
});

export const firstEntriesLag: StartFault = at(/^send append-entries after it becomes leader/, 1, {
  kind: "first-lag",
  interferences: ["delay"],
});

/** A candidate sends nothing before its vote is synced. A transferee campaigns while the leader still leads. */
export const isolateTransferee: StartFault = (world, every) =>
  at(/^write \S*meta after it becomes candidate/, 1, {
    kind: "mute-heir",
    ignores: () => world.leader() === undefined,
    interferences: ["delay"],
  })(world, every);

export const repairError: StartFault = at(/^(write|sync) .* after damage mended/, 1, {
  kind: "mending-error",
  interferences: ["fail"],
});

export const loseRepair: StartFault = at(/^write \S*segment-# after (read|receive records)/, 1, {
  kind: "lost-mending",
  interferences: ["kill-then-lose-power"],
});

/** What a leader's interrupted work leaves in memory matters only if the same process leads again. */
export const reelectLeader: StartFault = (world, every) =>
  at(/ after it (?!becomes)|^read /, 3, {
    kind: "reelect-leader",
    ignores: ({ process }) => process !== world.leader(),
    isOncePerSite: true,
    interferences: ["change-leader-and-back"],
  })(world, every);

/** A read is so short that its reason is nearly always still valid when it completes. */
export const holdRead: StartFault = (world, every) =>
  at(/^read \S*segment-/, 1, {
    kind: "hold-read",
    ignores: ({ process }) => process !== world.leader(),
    interferences: ["delay", "crash-peer"],
  })(world, every);

export const metadataOutage: StartFault = at(/./, 11, {
  kind: "metadata-outage",
  ignores: ({ cutOff }) => cutOff === undefined,
  isOncePerSite: true,
  waitingMax: 4,
  interferences: ["cut-off"],
});

/** `interleave` gives a step a competitor in about one run of fifty. */
export const race: StartFault = (world, every) =>
  at(/./, 2, {
    kind: "race",
    ignores: ({ objects }) => world.competitor(objects) === undefined,
    isOncePerSite: true,
    waitingMax: 4,
    interferences: [
      "overlap",
      "overlap-and-lose",
      "compete",
      "overlap",
      "overlap-and-lose",
      "compete-and-lose",
    ],
  })(world, every);

/** Errors at a fixed rate nearly always hit appends, and never the rare steps of background work. */
export const stepError: StartFault = (world, every) =>
  interfereWithSteps(world, every, {
    kind: "step-error",
    sitesOf: (n) => rareSites(world, "step-error", n),
    ignores: ({ medium, process }) => {
      const machine = nodeNamed(world, process);
      return medium === "message" || machine === undefined || !world.hasStarted(machine);
    },
    isOncePerSite: true,
    waitingMax: 4,
    interferences: ["fail"],
  });
