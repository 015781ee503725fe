/** Records what clients append to one ordered sequence, such as a log, a stream or a ledger, and checks it. */
import { QuorumlogError } from "#core/base/errors";

export interface Append {
  /** Unique within the history. */
  readonly text: string;
  /** The appends of one writer must be stored in call order. */
  readonly writer: string;
  /** Logical times, which order the calls and the acknowledgements. */
  readonly calledAt: number;
  acknowledgedAt?: number;
  /** `refused` promises that nothing was stored. */
  outcome: "pending" | "acknowledged" | "refused" | "unknown";
  position?: string;
}

export interface Stored {
  readonly position: string;
  readonly text: string;
}

export class History {
  readonly appends: Append[] = [];
  private time = 0;

  /**
   * Appends a unique text with `send`, which resolves to its position.
   * @throws an error that is not a `QuorumlogError`, because that is a bug.
   */
  async append(writer: string, send: (text: string) => Promise<string | number>): Promise<Append> {
    const text = `${writer}-${this.appends.length}`;
    const append: Append = { text, writer, calledAt: this.time++, outcome: "pending" };
    this.appends.push(append);
    try {
      append.position = String(await send(text));
      append.acknowledgedAt = this.time++;
      append.outcome = "acknowledged";
    } catch (error) {
      if (!(error instanceof QuorumlogError)) throw error;
      append.outcome = error.retry === "unknown" ? "unknown" : "refused";
    }
    return append;
  }
}

/** Ignores the spaces with which a client pads a text. */
export function stored(position: string | number, data: Uint8Array): Stored {
  return { position: String(position), text: new TextDecoder().decode(data).trimEnd() };
}

/** For `catch`: faults may fail a call, but only with a `QuorumlogError`. */
export function ignoreFault(error: unknown): undefined {
  if (!(error instanceof QuorumlogError)) throw error;
  return undefined;
}

/**
 * Every acknowledged append is stored once, at its position, and nothing is stored that was refused or never
 * appended. The order respects each writer's calls, and every acknowledgement that preceded a call.
 */
export function checkAppends(name: string, appends: readonly Append[], contents: readonly Stored[]): void {
  const byText = new Map(appends.map((append) => [append.text, append]));
  const positions = new Map<string, string>();
  const lastOfWriter = new Map<string, Append>();
  let lastCalled: Append | undefined;
  for (const { position, text } of contents) {
    const violation = (what: string): Error => new Error(`${name}: "${text}" at ${position} ${what}`);
    const append = byText.get(text);
    if (append === undefined) throw violation("was never appended");
    if (positions.has(text)) throw violation(`is also at ${positions.get(text)}`);
    if (append.outcome === "refused") throw violation("was reported as not stored");
    const previous = lastOfWriter.get(append.writer);
    if (previous !== undefined && previous.calledAt > append.calledAt)
      throw violation(`follows "${previous.text}", which its writer appended later`);
    if (lastCalled !== undefined && lastCalled.calledAt > (append.acknowledgedAt ?? Number.POSITIVE_INFINITY))
      throw violation(`follows "${lastCalled.text}", which was appended after its acknowledgement`);
    if (append.calledAt > (lastCalled?.calledAt ?? -1)) lastCalled = append;
    lastOfWriter.set(append.writer, append);
    positions.set(text, position);
  }
  for (const { text, outcome, position } of appends) {
    if (outcome !== "acknowledged" || positions.get(text) === position) continue;
    const found = positions.has(text) ? `is at ${positions.get(text)}` : "is lost";
    throw new Error(`${name}: "${text}" was acknowledged at ${position}, but ${found}`);
  }
}

/** A reader received exactly the contents, in order. */
export function checkSame(name: string, received: readonly Stored[], contents: readonly Stored[]): void {
  const show = (one: Stored | undefined): string =>
    one === undefined ? "nothing" : `"${one.text}" at ${one.position}`;
  for (let at = 0; at < Math.max(received.length, contents.length); at++) {
    if (show(received[at]) !== show(contents[at]))
      throw new Error(`${name} has ${show(received[at])} instead of ${show(contents[at])}`);
  }
}
