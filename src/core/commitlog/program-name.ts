import { ByteReader, ByteWriter, getU32 } from "../base/bytes.ts";
import { bodyOf, type Entry, type EntryContent } from "../base/entry.ts";
import { LogError } from "../base/errors.ts";
import type { Application } from "./application.ts";

/** What a member runs: a program's declared name, "" for a program without one, or undefined for no program. */
export type ProgramName = string | undefined;

export const programNameBytesMax = 64;
export const programNameRule: string = `1 to ${programNameBytesMax} letters, digits, ".", "_" or "-"`;

/** "qlpn" */
const magic = 0x71_6c_70_6e;

export function isProgramName(name: unknown): name is string {
  return typeof name === "string" && /^[\w.-]+$/.test(name) && name.length <= programNameBytesMax;
}

export function nameOf(application: Application | undefined): ProgramName {
  return application && (application.programName ?? "");
}

export function describeProgram(name: ProgramName): string {
  if (name === undefined) return "no program";
  return name === "" ? "a program without a name" : `the program ${name}`;
}

/** The entry that records the program of a log. It is a no-op with a body, which earlier releases ignore. */
export function nameContent(name: string): EntryContent {
  const body = new ByteWriter(128).u32(magic).ascii(name).finish();
  return { kind: "no-op", body, session: 0, sequence: 0 };
}

/** @returns undefined for any other no-op. */
export function nameIn(entry: Entry): string | undefined {
  const body = bodyOf(entry);
  if (body.length < 5 || getU32(body, 0) !== magic) return undefined;
  return new ByteReader(body, 4).ascii(programNameBytesMax);
}

/** @throws LogError program-failed unless this node runs the program that its log has recorded. */
export function checkRecorded(recorded: string, own: ProgramName): void {
  if (own === recorded) return;
  const text = `the log belongs to ${describeProgram(recorded)}, but this node runs ${describeProgram(own)}. Restart it with the log's program`;
  throw new LogError("program-failed", text);
}

/** @throws LogError program-failed if only one of this node and the snapshot's writer runs a program. */
export function checkSnapshotWriter(hasProgram: boolean, own: ProgramName): void {
  if (hasProgram === (own !== undefined)) return;
  const text = hasProgram
    ? "a snapshot has the state of a program, but this node runs none. Restart it with the log's program"
    : "a snapshot was written by a node that ran no program, so it lacks the program's state. Rebuild this node from a member that has always run the program";
  throw new LogError("program-failed", text);
}
