/** Chooses the pairs to try, the most promising first. */
import { allStepsOf, type Work, workStepsOf } from "./aftermath.ts";
import type { Headers } from "./http-message.ts";
import type { Recorded } from "./recorder.ts";
import { renewedTables } from "./renewals.ts";
import { credentialHeader } from "./secret-fields.ts";
import { isSuccess } from "./service.ts";
import { type Step, touched } from "./steps.ts";

/** How the background work of a request takes part in a pair. */
interface WorkPlan {
  readonly of: number;
  readonly kind: Work["kind"];
  /**
   * - `side`: it is A, and B is a request.
   * - `own`: it is B, and A is its own request.
   * - `twice`: it is A, and B is any other worker that may take it too.
   * - `pending`: it waits while the requests A and B run.
   */
  readonly role: "side" | "own" | "twice" | "pending";
  /** Whether the requests that the script sent in between are sent first. */
  readonly replays?: boolean;
}

/** It names requests by their positions, so that it stays valid if the script is recorded again. */
export interface PairPlan {
  readonly a: number;
  /** Not before `a`, unless A is work. */
  readonly b: number;
  /** Both start from the state before this request, which is `a` or `b`. */
  readonly from: number;
  /** B carries the credentials of this request. */
  readonly as?: number;
  /** They start from the last state in which a repetition of the request succeeds. */
  readonly isAtLimit?: boolean;
  readonly work?: WorkPlan;
  /** A's host is killed, and B is the repetition of A. */
  readonly isCrash?: boolean;
}

/** A long script repeats itself. So many pairs are tried of those that have the same routes and statements. */
const alikeMax = 3;
const otherUsersMax = 3;

export function credentialsOf({ request }: Pick<Recorded, "request">): Headers {
  return request.headers.filter(([name]) => credentialHeader.test(name));
}

/** What a request or its work uses. */
interface Access {
  readonly reads: readonly string[];
  readonly writes: readonly string[];
  readonly all: readonly string[];
  /** Equal for those that run the same code. */
  readonly signature: string;
}

export class PairPlanner {
  private readonly recording: readonly Recorded[];
  private readonly isBookkeeping: (table: string) => boolean;
  private readonly ignoredIn: (recorded: Recorded) => ReadonlySet<string>;
  /** All that the script has changed. A step with an incomplete footprint may use any of them. */
  private readonly tables: readonly string[];
  private readonly accesses: ReadonlyMap<Recorded, Access>;
  /** The requests that write, or that may write in another state. A refusal may have any status, such as that of a redirect. */
  private readonly writers: readonly Recorded[];
  private readonly alike = new Map<string, number>();

  /** @param background the tables that change without any request. */
  constructor(
    recording: readonly Recorded[],
    background: ReadonlySet<string>,
    isBookkeeping: (table: string) => boolean,
  ) {
    const routine = [...renewedTables(recording)];
    this.recording = recording;
    this.isBookkeeping = isBookkeeping;
    this.ignoredIn = ({ renewed }) =>
      new Set([...background, ...routine.filter((table) => renewed.has(table))]);
    this.tables = [...new Set(recording.flatMap(({ changed }) => [...changed]))];
    this.accesses = new Map(
      recording.map((one) => {
        const later = workStepsOf(one).flatMap(({ writes }) => writes);
        const unexplained = [...one.changed].filter((table) => !later.includes(table));
        return [one, this.accessOf(one, one.steps, unexplained)];
      }),
    );
    this.writers = recording.filter(
      (one) =>
        one.status > 0 &&
        (this.own(one).writes.length > 0 || (one.request.method !== "GET" && !one.isUnobserved)),
    );
  }

  /** The pairs of two requests, and those of a request with any work that is not delayed. */
  requestsAndWork(): PairPlan[] {
    const { recording, writers } = this;
    const selfOverlap = (one: Recorded): number => overlap(this.own(one), this.own(one));
    const doubles = writers
      .filter((one) => selfOverlap(one) > 0 && this.isNew("twice", one))
      .sort((x, y) => selfOverlap(y) - selfOverlap(x));
    const mixed = writers
      .flatMap((a) =>
        writers
          .filter((b) => b.index > a.index)
          .map((b) => ({ a, b, score: this.score(this.own(a), this.own(b)) })),
      )
      .filter(({ score }) => score > 0)
      .sort((x, y) => y.score - x.score || x.b.index - x.a.index - (y.b.index - y.a.index))
      .filter(({ a, b }) => this.isNew("with", a, b));
    const hasEffect = ({ status, changed }: Recorded): boolean => isSuccess(status) || changed.size > 0;
    return inRounds(
      [
        ...doubles.map(double),
        ...this.work(["continuation", "job", "slow"]),
        ...doubles.filter(hasEffect).map((one) => ({ ...double(one), isAtLimit: true })),
        ...doubles.flatMap((one) => otherUsers(one, recording).map((as) => ({ ...double(one), as }))),
        ...mixed.map(({ a, b }) => ({ a: a.index, b: b.index, from: a.index })),
        ...this.readers(),
      ],
      recording,
    );
  }

  work(kinds: readonly Work["kind"][]): PairPlan[] {
    return this.worksOf(kinds).flatMap(({ one, kind, steps }) => {
      const access = this.accessOf(one, steps, []);
      const plan = (role: WorkPlan["role"], b: Recorded): PairPlan => ({
        ...double(one),
        b: b.index,
        work: { of: one.index, kind, role },
      });
      // A request that only starts work has no writes of its own.
      const partners = this.recording
        .filter((other) => this.writers.includes(other) || Object.keys(other.work).length > 0)
        .map((other) => ({ other, score: this.score(access, this.accessOf(other, allStepsOf(other), [])) }))
        .filter(({ other, score }) => score > 0 && other.status > 0 && this.isNew(kind, one, other))
        .sort(
          (x, y) =>
            Number(x.other.index < one.index) - Number(y.other.index < one.index) || y.score - x.score,
        );
      const roles =
        kind === "continuation" ? [] : kind === "job" ? (["own", "twice"] as const) : (["twice"] as const);
      return [
        ...partners.map(({ other }) => plan("side", other)),
        ...roles.filter((role) => this.isNew(`${kind} ${role}`, one)).map((role) => plan(role, one)),
      ];
    });
  }

  /** Requests come first, because waiting for a job's lease to expire also lets their sessions expire. */
  crashes(): PairPlan[] {
    const requests = this.writers.filter(
      (one) => this.own(one).writes.length > 0 && this.isNew("crash", one, undefined, 1),
    );
    const works = this.worksOf(["continuation", "job", "slow", "delayed"]).filter(({ one, kind }) =>
      this.isNew(`crash ${kind}`, one, undefined, 1),
    );
    return [
      ...requests.map(double),
      ...works.map(
        ({ one, kind }): PairPlan => ({ ...double(one), work: { of: one.index, kind, role: "twice" } }),
      ),
    ].map((plan) => ({ ...plan, isCrash: true }));
  }

  /** A request that only reads can still return another user's data. Each such route is tried once, with two users. */
  private readers(): PairPlan[] {
    const readers = this.recording.filter(
      (one) => isSuccess(one.status) && one.steps.length > 0 && this.own(one).writes.length === 0,
    );
    return [...Map.groupBy(readers, ({ route }) => route).values()].flatMap((same) => {
      const last = same.at(-1) as Recorded;
      const other = same.findLast((one) => `${credentialsOf(one)}` !== `${credentialsOf(last)}`);
      if (other !== undefined) return { a: other.index, b: last.index, from: last.index };
      return otherUsers(last, this.recording)
        .slice(0, 1)
        .map((as) => ({ ...double(last), as }));
    });
  }

  private worksOf(kinds: readonly Work["kind"][]): (Work & { readonly one: Recorded })[] {
    return kinds.flatMap((kind) =>
      this.recording.flatMap((one) => (one.work[kind] === undefined ? [] : { ...one.work[kind], one })),
    );
  }

  private own(recorded: Recorded): Access {
    return this.accesses.get(recorded) as Access;
  }

  /** Two requests that only add jobs to the same queue do not affect each other. */
  private score(one: Access, other: Access): number {
    const business = (access: Access): Access => ({
      ...access,
      writes: access.writes.filter((table) => !this.isBookkeeping(table)),
    });
    return overlap(business(one), other) + overlap(business(other), one);
  }

  private isNew(kind: string, a: Recorded, b?: Recorded, max = alikeMax): boolean {
    const key = JSON.stringify([
      kind,
      this.own(a).signature,
      b && [this.own(b).signature, a === b, relationOf(a, b)],
    ]);
    return (this.alike.set(key, (this.alike.get(key) ?? 0) + 1).get(key) ?? 0) <= max;
  }

  /** @param changed the tables that it has changed, whether or not a step names them. */
  private accessOf(recorded: Recorded, steps: readonly Step[], changed: readonly string[]): Access {
    const { route, status, request } = recorded;
    const ignored = this.ignoredIn(recorded);
    const mayWriteAll =
      request.method !== "GET" && !recorded.isUnobserved && steps.some(({ unknown }) => unknown === "writes");
    const named = [...steps.flatMap((step) => step.writes), ...changed, ...(mayWriteAll ? this.tables : [])];
    const writes = [...new Set(named)].filter((table) => !ignored.has(table));
    const unnamed = steps.some(({ unknown }) => unknown !== undefined) ? this.tables : [];
    return {
      reads: steps.flatMap((step) => step.reads),
      writes,
      all: [...steps.flatMap(touched), ...writes, ...unnamed],
      signature: [route, status, ...new Set(steps.map(({ shape }) => shape))].join("\n"),
    };
  }
}

function double({ index }: Recorded): PairPlan {
  return { a: index, b: index, from: index };
}

/** How many tables one writes and the other uses. Those that it reads count more. */
function overlap({ writes }: Access, { reads, all }: Access): number {
  return writes.reduce((sum, table) => sum + (reads.includes(table) ? 3 : all.includes(table) ? 1 : 0), 0);
}

/** Every combination of routes is tried once before any is tried again, in case the budget runs out. */
function inRounds(pairs: readonly PairPlan[], recording: readonly Recorded[]): PairPlan[] {
  const counts = new Map<string, number>();
  const ranked = pairs.map((pair) => {
    const { a, b, as, isAtLimit, work } = pair;
    const [first, second] = [recording[a], recording[b]] as [Recorded, Recorded];
    const routes = [first.route, second.route].sort();
    const user = as === undefined ? "" : `${credentialsOf(recording[as] as Recorded)}`;
    const key = JSON.stringify([
      routes,
      a === b,
      isAtLimit,
      user,
      work && [first.route, work.kind, work.role],
    ]);
    const earlier = counts.get(key) ?? 0;
    counts.set(key, earlier + 1);
    return { pair, earlier };
  });
  return ranked.sort((x, y) => x.earlier - y.earlier).map(({ pair }) => pair);
}

/** Whether two requests have the same user, path and body. */
function relationOf(a: Recorded, b: Recorded): boolean[] {
  return [
    `${credentialsOf(a)}` === `${credentialsOf(b)}`,
    a.request.path === b.request.path,
    a.request.body.equals(b.request.body),
  ];
}

/** The nearest requests that have other credentials, one for each. A later one may be of a user who has logged in. */
function otherUsers(one: Recorded, recording: readonly Recorded[]): number[] {
  const own = `${credentialsOf(one)}`;
  const nearest = new Map<string, number>();
  for (const other of [...recording.slice(0, one.index).reverse(), ...recording.slice(one.index)]) {
    const credentials = `${credentialsOf(other)}`;
    if (credentials !== "" && credentials !== own && !nearest.has(credentials))
      nearest.set(credentials, other.index);
  }
  return own === "" ? [] : [...nearest.values()].slice(0, otherUsersMax);
}
