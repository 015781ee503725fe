import { type Entry, emptyLogEnd, endOf, type LogEnd } from "../../base/entry.ts";
import { LogError } from "../../base/errors.ts";
import { continues } from "../scanner.ts";

/** Receives committed entries in order. @returns false to stop the replay. */
export type Replayer = (entry: Entry) => boolean;

/**
 * Replays entries that are known to be committed while recovery scans the log, so that the state machine need
 * not read them again. Replay stops at the first corruption, because the sequence has a gap there.
 */
export class Replay {
  /** The end of the entries known to be committed. */
  private readonly committed: LogEnd | undefined;
  private readonly replayer: Replayer | undefined;
  /** Receives every configuration entry. */
  private readonly onConfiguration: ((entry: Entry) => void) | undefined;
  private wanted = true;
  /** The last entry that was replayed or is covered by the snapshot; -1 if there is none. */
  index: number;
  /** The end of the state before the replay. */
  private readonly from: LogEnd;
  /** The log's entry at the snapshot's last index differs from the committed one in the snapshot. */
  differs = false;

  constructor(
    committed: LogEnd | undefined,
    replayer: Replayer | undefined,
    from: LogEnd = emptyLogEnd,
    onConfiguration: ((entry: Entry) => void) | undefined = undefined,
  ) {
    this.committed = committed;
    this.replayer = replayer;
    this.onConfiguration = onConfiguration;
    this.from = from;
    this.index = from.index;
  }

  /** @throws LogError damaged if the log differs from the one that was committed. */
  read(entry: Entry): void {
    const { committed, replayer } = this;
    if (entry.kind === "configuration") this.onConfiguration?.(entry);
    if (entry.index === this.from.index && !continues(endOf(entry), this.from)) this.differs = true;
    if (replayer === undefined || committed === undefined || !this.wanted) return;
    if (entry.index !== this.index + 1 || entry.index > committed.index) return;
    if (entry.index === committed.index && !continues(endOf(entry), committed)) {
      const text = `the log's entry at ${entry.index} differs from the one that was committed`;
      throw new LogError("damaged", text, { retry: "never" });
    }
    this.wanted = replayer(entry);
    if (this.wanted) this.index = entry.index;
  }
}
