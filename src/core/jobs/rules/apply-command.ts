import { outcomeBytesMax } from "../../commitlog/limits.ts";
import { isWriteCall } from "../format/call-shapes.ts";
import {
  Denial,
  type Denied,
  type WriteArgument,
  type WriteName,
  type WriteResult,
} from "../format/calls.ts";
import type { DecodedCommand } from "../format/command.ts";
import { callsMax, renewalsMax, textBytesMax } from "../format/limits.ts";
import { Payload } from "../state/payloads.ts";
import type { Store } from "../state/store.ts";
import { add, addFlow } from "./adding.ts";
import * as editing from "./editing.ts";
import { Execution } from "./execution.ts";
import * as queueCalls from "./queue-calls.ts";
import { clean, drain, obliterate, remove, removeOpenChildren } from "./removal.ts";
import { advance, schedule, unschedule } from "./schedulers.ts";
import * as working from "./working.ts";

type Rule<Name extends WriteName> = (
  execution: Execution,
  queue: string,
  argument: WriteArgument<Name>,
) => WriteResult<Name>;

const rules: { readonly [name in WriteName]: Rule<name> } = {
  add,
  addFlow,
  schedule,
  advance,
  unschedule,
  remove,
  removeOpenChildren,
  drain,
  clean,
  obliterate,
  ...working,
  ...editing,
  ...queueCalls,
};

/** What any call may return without reserving space. */
const smallResultBytes = 112;
/** A renewal must succeed even after other calls have filled the outcome, so its result is set aside too. */
const guaranteedBytesOf = (call: unknown): number =>
  smallResultBytes + (Array.isArray(call) && call[0] === "renew" ? renewalsMax : 0);
/** The parts of removed jobs, and the expired claims of each opened queue, that one command deletes. */
const debrisPerCommand = 1_024;
const claimsPerCommand = 2 * callsMax;

const invalid: Denied = { denied: "invalid" };
const noPayloads: readonly Payload[] = [];

/** Applies the calls of a command in order. Each is atomic, and has its own result. @returns the outcome. */
export function applyCommand(
  store: Store,
  command: DecodedCommand,
  entry: { readonly index: number; readonly bytes: number },
): Uint8Array {
  const { calls, kind } = command;
  const freeBytes = calls.reduce<number>((bytes, call) => bytes - guaranteedBytesOf(call), outcomeBytesMax);
  const execution = new Execution(store, command.callerMs, freeBytes);
  if (kind === "disk-full" || kind === "records-full") execution.add({ denied: kind });
  let offset = command.textsAt;
  for (const call of calls) {
    const lengths: unknown = Array.isArray(call) ? (call[3] ?? noPayloads) : undefined;
    const payloads: Payload[] = [];
    const isLength = (length: unknown): boolean => {
      if (!Number.isInteger(length) || !((length as number) > 0 && (length as number) <= textBytesMax))
        return false;
      payloads.push(new Payload(entry.index, offset, length as number));
      offset += length as number;
      return offset <= entry.bytes;
    };
    const parts = call as readonly unknown[];
    if (!Array.isArray(lengths) || !lengths.every(isLength) || !isWriteCall(parts, payloads.length)) {
      execution.add(invalid);
      continue;
    }
    execution.beginCall(payloads);
    try {
      execution.add((rules[parts[0]] as Rule<WriteName>)(execution, parts[1], parts[2]));
    } catch (error) {
      if (!(error instanceof Denial)) throw error;
      execution.add({ denied: error.code });
    }
  }
  store.collectDebris(debrisPerCommand);
  for (const { claims } of store.opened)
    for (
      let [claim, left] = [claims.ordered.first, claimsPerCommand];
      claim !== undefined && left > 0;
      left--
    ) {
      if (claim.rank > store.facts.elapsedMs) break;
      claims.delete(claim.id);
      claim = claims.ordered.first;
    }
  return execution.writer.finish();
}
