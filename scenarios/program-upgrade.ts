import type { Scenario } from "#sim/engine/scenario";
import { simulateProgram } from "#sim/models/log/program/simulate-program";
import { documentsPlan, program } from "./program.ts";

const { createService: _, ...settings } = program;

/**
 * As `program`, on a log that begins under the legacy rules and switches during a rolling restart. Every node must
 * apply each command by the same rules, also when it replays the log or has restored a snapshot.
 */
export const programUpgrade: Scenario = simulateProgram(
  { ...documentsPlan, upgrades: true },
  { ...settings, name: "program-upgrade", summary: "a program's rules change at one entry, on every node" },
);
