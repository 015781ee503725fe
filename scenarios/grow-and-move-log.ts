import { relocatedLog } from "#sim/relocation/log-nodes";
import type { Scenario } from "#sim/scenario";
import { growAndMove } from "./grow-and-move.ts";

export const growAndMoveLog: Scenario = {
  ...growAndMove,
  name: "grow-and-move-log",
  summary: "a log grows, moves and is replaced",
  createService: relocatedLog,
};
