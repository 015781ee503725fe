import * as fs from "node:fs";
import type { Micros } from "../../../../../core/base/units.ts";
import type { DataDirectory } from "../server/data-directory.ts";
import { answerFilePrefix, stateFields, stateFile } from "../sql/catalog.ts";

/**
 * The files from which the functions of `sql/catalog.ts` read the simulated clock, and the answers to their calls.
 * One state serves all sessions, because only one runs at a time.
 */
export class Mailbox {
  private readonly data: DataDirectory;
  private readonly descriptor: number;
  private turn = 0;

  constructor(data: DataDirectory) {
    this.data = data;
    this.descriptor = fs.openSync(data.createFile(stateFile, ""), "r+");
  }

  /** Call it before a session runs. @returns the number of its turn. */
  publish(state: Record<Exclude<(typeof stateFields)[number], "turn">, string>): number {
    const values = { ...state, turn: ++this.turn };
    fs.writeSync(this.descriptor, stateFields.map((field) => `${values[field]}|`).join(""), 0);
    return this.turn;
  }

  /** @param turn the one in which the session called. */
  answer(turn: number, text: string): void {
    const draft = this.data.createFile(answerFilePrefix, text);
    fs.renameSync(draft, `${draft}${turn}`);
  }

  /** Deletes the files, so that they do not become part of a template. */
  close(): void {
    fs.closeSync(this.descriptor);
    for (const name of fs.readdirSync(this.data.path))
      if (name === stateFile || name.startsWith(answerFilePrefix)) fs.unlinkSync(`${this.data.path}/${name}`);
  }
}

export function timestamp(wall: Micros): string {
  return `${new Date(Math.floor(wall / 1_000)).toISOString().slice(0, -1)}${`${wall % 1_000}`.padStart(3, "0")}Z`;
}
