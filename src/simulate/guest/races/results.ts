/** What a search for races reports. All of it is plain JSON data, with credentials masked. */

/** One of the sides of a finding: a request, or the background work that a request has caused. */
export interface RaceRequest {
  readonly side: "A" | "B";
  /** Set if the side is not the request itself, but its work: a `job`, or what its code does `after the response`. */
  readonly work?: "job" | "after the response";
  readonly host: string;
  readonly method: string;
  readonly path: string;
  /** Truncated, like `response`. */
  readonly body: string;
  /** Where it comes from, such as `request 3, as the user of request 1`. */
  readonly origin: string;
  /** 0 if it received no response. 200 for background work. */
  readonly status: number;
  readonly response: string;
}

/** A statement, a Redis command or a call to another host. */
export interface RaceStep {
  readonly side: "A" | "B";
  readonly text: string;
  readonly result: string;
  /** Whether the other request changed what it read, and it acted on the old value. */
  readonly isStale: boolean;
  /** In a finding of the kind `crash`: the step that the crash has prevented, or one that took effect a second time. */
  readonly mark?: "missing write" | "repeated write";
}

/** An outcome that no serial order of the requests has. */
export interface RaceFinding {
  /** The same in every search, so that `accept` and `only` can name it. */
  readonly name: string;
  /**
   * - `data`: the databases, or the calls to stand-ins, differ.
   * - `exit`: a process of the service exits.
   * - `success`: more requests succeed than in any order that leaves this data.
   * - `value`: a response holds a generated value that is stored nowhere, or a value of the other user.
   * - `crash`: after a crash and a restart, the data is not that of a complete run. See the option `crashes`.
   * - `response`: the data is right, but the statuses differ. This is a note, which fails no test.
   * - `error`: the data is right, but a request fails with a status of 500 or more. This is a note too.
   */
  readonly kind: "data" | "exit" | "success" | "value" | "crash" | "response" | "error";
  readonly requests: readonly RaceRequest[];
  /** What it takes besides the interleaving, such as a stall. May be empty. */
  readonly condition: string;
  /** The outcomes that would be right, and how the data differs from each. */
  readonly expected: readonly {
    readonly order: string;
    readonly statuses: readonly number[];
    readonly differences: readonly string[];
  }[];
  /** In the order in which they were sent. */
  readonly steps: readonly RaceStep[];
  /** The usual fix. Empty if the pattern is not clear. */
  readonly remedy: string;
  /** Further routes that show the same cause when they are paired with this one. */
  readonly alsoWith: readonly string[];
  /** The names that it has in other routes, which send the same statements. `accept` takes any of its names. */
  readonly otherNames: readonly string[];
}

export interface RaceResult {
  /** The most serious first. */
  readonly findings: readonly RaceFinding[];
  /** The requests that the script sent to the service. */
  readonly requests: number;
  readonly pairs: {
    /** Those that were interleaved at least once, and judged. */
    readonly tried: number;
    /** Those that cannot affect each other, of which one is refused without an effect, or that repeat other pairs. */
    readonly skipped: number;
    /** Those whose serial runs could not be repeated, each with the reason. */
    readonly notJudged: readonly string[];
    /** Those that the search had not finished when it was stopped. Some may also count as tried. */
    readonly remaining: number;
  };
  /** The runs in which two sides were interleaved, or a host was killed. */
  readonly trials: number;
  /** The background work that was searched, such as `POST /orders (job)`. */
  readonly work: readonly string[];
  /** The columns that vary by themselves, so that their values were not compared. */
  readonly masked: readonly string[];
  /** The tables that were not compared, because they are caches, or change without any request. */
  readonly uncompared: readonly string[];
  /** What the search could not cover, such as `the jobs of the queue mail`. `warnings` gives the reasons. */
  readonly unsearched: readonly string[];
  /** The state that it can neither restore nor compare, by its names for `accept`: `state in quorumlog`, `state in files`. */
  readonly unrestored: readonly string[];
  /** What it could not cover and why, and options that have had no effect. */
  readonly warnings: readonly string[];
  /** Why the search could not go on. This fails the test, whatever it has found. */
  readonly error?: string;
}
