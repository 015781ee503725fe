import { operations } from "#core/metadata/codes";
import { FakeClock } from "./fake-clock.ts";
import { InProcessLog, RawClient, serverOn } from "./own-log.ts";
import { linesOf } from "./recordings.ts";

/** When the recordings were made. Timestamps from that month are masked on both sides. */
const recordedMs = 1_798_049_000_000;
const times = /000001a2[0-9a-f]{8}/g;

interface Step {
  readonly ms: number;
  readonly conn: string;
  /** `+` marks unrelated transactions, such as the expiry of sessions from earlier recordings. */
  readonly dir: ">" | "<" | "+" | " ";
  readonly what: string;
  /** The most recent note before this step. */
  readonly note: string;
}

function stepsOf(name: string): Step[] {
  let note = "";
  const steps: Step[] = [];
  for (const line of linesOf(name)) {
    if (line.startsWith(";")) note = line.slice(2);
    const [, ms, conn, dir, what] = /^(\d+) (\d+)([<>+ ])(.*)$/.exec(line) ?? [];
    if (ms !== undefined)
      steps.push({ ms: Number(ms), conn: conn ?? "", dir: dir as ">", what: what ?? "", note });
  }
  return steps;
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

export interface Difference {
  readonly note: string;
  readonly expected: string;
  readonly got: string;
}

const unordered: readonly number[] = [
  operations.getChildren,
  operations.getChildren2,
  operations.getEphemerals,
  operations.whoAmI,
];

/** One client's connection, in the recording and in the replay. */
interface Line {
  readonly client: RawClient;
  taken: number;
  /** Requests by their xid: operation and path. */
  readonly asked: Map<number, { readonly type: number; readonly path: string }>;
  greeted: boolean;
}

/** Sends what the recorded clients sent, and compares every response frame. @returns the differences. */
export function replay(name: string): readonly Difference[] {
  return new Replay(name !== "create-ttl-off", linesOf(name).includes("# ZooKeeper 3.9.3")).run(
    stepsOf(name),
  );
}

class Replay {
  private readonly clock = new FakeClock(recordedMs);
  private readonly server;
  private readonly state;
  private readonly lines = new Map<string, Line>();
  /** Maps the recording's session ids and passwords to those issued in the replay. */
  private readonly ids = new Map<string, string>();
  private readonly differences: Difference[] = [];

  /** Events have a zxid since ZooKeeper 3.9. */
  private readonly hasEventZxids: boolean;

  constructor(extendedTypes: boolean, hasEventZxids: boolean) {
    this.hasEventZxids = hasEventZxids;
    const more = { tick: 500_000, sweepInterval: 300_000, extendedTypes };
    const { server, state } = serverOn(new InProcessLog(this.clock), this.clock, more);
    this.server = server;
    this.state = state;
  }

  run(steps: readonly Step[]): readonly Difference[] {
    let ms = 0;
    const ended: Step[] = [];
    for (const step of steps) {
      this.clock.pass(Math.max(step.ms - ms, 0) * 1_000);
      ms = Math.max(step.ms, ms);
      if (step.dir === "+") this.state.zxid += Number(step.what);
      else if (step.dir === ">") this.send(step);
      else if (step.dir === "<") this.expect(step);
      else if (step.what.startsWith("open")) this.open(step);
      // A recording may list the close before the bytes that caused it.
      else if (step.what.includes("server")) ended.push(step);
      else if (step.what !== "answered in text") this.lineOf(step).client.reset();
    }
    this.clock.pass(0);
    for (const step of ended)
      if (!this.lineOf(step).client.isOver)
        this.differences.push({
          note: step.note,
          expected: step.what,
          got: `connection ${step.conn} is open`,
        });
    for (const [conn, { client, taken }] of this.lines)
      for (const frame of client.frames.slice(taken))
        this.differences.push({ note: `connection ${conn}`, expected: "nothing more", got: hex(frame) });
    return this.differences;
  }

  private open({ conn }: Step): void {
    const client = new RawClient(this.server, this.clock);
    this.lines.set(conn, { client, taken: 0, asked: new Map(), greeted: false });
  }

  private lineOf({ conn }: Step): Line {
    const line = this.lines.get(conn);
    if (line === undefined) throw new Error(`connection ${conn} was never opened`);
    return line;
  }

  private send(step: Step): void {
    const line = this.lineOf(step);
    let text = step.what;
    for (const [theirs, ours] of this.ids) text = text.replaceAll(theirs, ours);
    const bytes = Buffer.from(text, "hex");
    if (line.greeted && bytes.length >= 12) {
      const path = bytes.length >= 16 ? bytes.subarray(16, 16 + Math.max(bytes.readInt32BE(12), 0)) : "";
      line.asked.set(bytes.readInt32BE(4), { type: bytes.readInt32BE(8), path: path.toString() });
    }
    line.client.write(new Uint8Array(bytes));
    line.greeted = true;
    this.clock.settle();
  }

  private expect(step: Step): void {
    const line = this.lineOf(step);
    // Time-dependent frames may arrive slightly later in the replay.
    for (let more = 0; more < 10 && line.client.frames[line.taken] === undefined; more++)
      this.clock.pass(100_000);
    const frame = line.client.frames[line.taken];
    line.taken += 1;
    const theirs = step.what.slice(8);
    if (frame === undefined) {
      this.differences.push({ note: step.note, expected: theirs, got: "nothing" });
      return;
    }
    const ours = this.hasEventZxids ? hex(frame) : hex(frame).replace(/^f{8}.{16}/, "f".repeat(24));
    if (line.taken === 1) this.learn(theirs, ours);
    let expected = theirs;
    for (const [their, our] of this.ids) expected = expected.replaceAll(their, our);
    const asked = line.asked.get(Buffer.from(theirs.slice(0, 8), "hex").readInt32BE(0));
    const [a, b] = [expected, ours].map((text) => comparable(text.replace(times, "time"), asked));
    if (a !== b) this.differences.push({ note: step.note, expected, got: ours });
  }

  /** Records the session id and the password in the response to a ConnectRequest. */
  private learn(theirs: string, ours: string): void {
    for (const [from, to] of [
      [16, 32],
      [40, 72],
    ] as const) {
      const id = theirs.slice(from, to);
      if (!/^0*$/.test(id)) this.ids.set(id, ours.slice(from, to));
    }
  }
}

/**
 * Normalizes a response for comparison. List order is ignored. For the root, which other recordings also
 * changed, only the header is kept.
 */
function comparable(
  text: string,
  asked: { readonly type: number; readonly path: string } | undefined,
): string {
  if (asked === undefined || text.startsWith("ffffffff")) return text;
  if (asked.path === "/") return text.slice(0, 32);
  if (!unordered.includes(asked.type) || text.length < 40) return text;
  const names: string[] = [];
  let at = 40;
  const count = Number.parseInt(text.slice(32, 40), 16) * (asked.type === operations.whoAmI ? 2 : 1);
  for (let i = 0; i < count; i++) {
    const end = at + 8 + 2 * Number.parseInt(text.slice(at, at + 8), 16);
    names.push(text.slice(at, end));
    at = end;
  }
  return `${text.slice(0, 40)} ${names.sort().join(" ")} ${text.slice(at)}`;
}
