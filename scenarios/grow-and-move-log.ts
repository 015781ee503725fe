import type { Scenario } from "#sim/engine/scenario";
import { relocatedLog } from "#sim/models/system/relocation/log-nodes";
import { growAndMove } from "./grow-and-move.ts";

export const growAndMoveLog: Scenario = {
  ...growAndMove,
  name: "grow-and-move-log",
  summary: "a log grows, moves and is replaced",
  createService: relocatedLog,
};
