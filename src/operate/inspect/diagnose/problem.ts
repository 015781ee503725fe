import type { Server } from "../snapshot.ts";
import { capital } from "./wording.ts";

export interface Problem {
  /** `critical`: clients are affected. `warning`: it needs attention. `note`: it may be intended. */
  readonly severity: "critical" | "warning" | "note";
  /** For programs. */
  readonly code: string;
  /** The name of the server, if it is about one. */
  readonly server: string | null;
  readonly text: string;
  readonly advice: string;
}

type CreateProblem = (code: string, text: string, advice: string, server?: Server) => Problem;

const problem =
  (severity: Problem["severity"]): CreateProblem =>
  (code, text, advice, server) => ({
    severity,
    code,
    server: server?.name ?? null,
    text: capital(text),
    advice,
  });

export const critical: CreateProblem = problem("critical");
export const warning: CreateProblem = problem("warning");
export const note: CreateProblem = problem("note");
