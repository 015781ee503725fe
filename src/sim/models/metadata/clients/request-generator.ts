import { kibibyte } from "../../../../core/base/units.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import { respondTo } from "../../../../core/metadata/digest-md5.ts";
import type { Dice } from "../../../engine/dice.ts";
import {
  type AclEntry,
  digests,
  everyone,
  invalidNetworks,
  networks,
  passwords,
  subjects,
} from "../model/acls.ts";
import type { Create, Path, PathRead, Request, SetWatches, Update } from "../model/requests.ts";
import type { ModelState } from "../model/state.ts";
import { isValidPath, parentPath } from "../model/znodes.ts";

/** Few names, so that clients collide. Some are prefixes of others, and one is not ASCII. */
const names = ["a", "a", "b", "ab", "é"];
const oddPaths: readonly Path[] = [
  null,
  "",
  "a",
  "a/b",
  "/a/",
  "//a",
  "/a//b",
  "/.",
  "/a/..",
  "/a/./b",
  "/a\0",
  "/\u0001",
  "/\u007f",
  "/\u009f",
  "/\uf8ff",
  "/\ufff0",
  "/\u{1f600}",
  "/\u00a0",
  "/...",
  "/.a",
  "/",
  "/zookeeper",
  "/zookeeper/config",
  "/zookeeper/quota",
  "/zookeeperx",
  `/${"long".repeat(20)}`,
];
const quotaPaths = [
  "/zookeeper/quota/a",
  "/zookeeper/quota/a/zookeeper_limits",
  "/zookeeper/quota/zookeeper_limits",
  "/zookeeper/quota/zookeeper_stats",
  "/zookeeper_limits",
];
const quotas = [
  "count=5,bytes=-1",
  "count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=3",
  "count=-1,bytes=-1=;byteHardLimit=0;countHardLimit=-1",
  "count=2,bytes=-1=;byteHardLimit=-1;countHardLimit=-1",
];
/** Above this size of the tree, deletes outweigh creates. */
const znodesMax = 28;
/** Together they exceed one chunk of a snapshot. */
const largePaths = ["/large0", "/large1", "/large2", "/large3", "/large4"];

/** Draws requests of every kind. It looks at the latest state so that most of them are valid. */
export class RequestGenerator {
  private readonly dice: Dice;
  private readonly state: () => ModelState;
  private readonly hasLargeZnodes: boolean;
  private lastChallenge: Uint8Array | undefined;
  private recent: string[] = ["/a"];

  constructor(dice: Dice, state: () => ModelState, hasLargeZnodes: boolean) {
    this.dice = dice;
    this.state = state;
    this.hasLargeZnodes = hasLargeZnodes;
  }

  any(): Request {
    return this.dice.below(5) < 2 ? this.write() : this.dice.oneIn(16) ? this.sync() : this.read();
  }

  sync(): Request {
    return this.maybeTruncated({ op: "sync", path: this.path() });
  }

  write(): Request {
    const { dice } = this;
    const large =
      this.hasLargeZnodes && dice.oneIn(8) && largePaths.find((path) => !this.state().znodes.has(path));
    if (typeof large === "string")
      return {
        op: "create",
        path: large,
        data: this.bytes(dice.between(54, 70) * kibibyte),
        acl: everyone,
        flags: 0,
        ttl: 0,
      };
    return dice.weighted<Request>([
      [25, () => this.maybeTruncated(this.update())],
      // Padding fills the log but not the tree, so that servers that lag behind need a snapshot.
      [5, () => ({ ...this.update(), paddedTo: 8 * kibibyte })],
      [6, () => this.maybeTruncated(this.setAcl())],
      [9, () => this.maybeTruncated({ op: "multi", parts: this.parts() })],
      [1, () => ({ op: dice.pick(["reconfig", "deleteContainer", "createSession"] as const) })],
    ]);
  }

  read(): Request {
    const { dice } = this;
    const pathRead = (ops: readonly PathRead["op"][]): PathRead => ({
      op: dice.pick(ops),
      path: this.path(),
      watch: dice.oneIn(2),
    });
    const watchOp = (
      op: "addWatch" | "checkWatches" | "removeWatches",
      low: number,
      high: number,
    ): Request => ({
      op,
      path: this.path(),
      type: dice.oneIn(16) ? dice.pick([low - 1, high + 1]) : dice.between(low, high),
    });
    if (dice.oneIn(16))
      return dice.oneIn(2) ? this.auth() : { op: dice.pick(["whoAmI", "whoAmI", "sasl", "ping"] as const) };
    return this.maybeTruncated(
      dice.weighted<Request>([
        [20, () => pathRead(["exists", "getData", "getChildren", "getChildren2"])],
        [2, () => ({ op: "exists", path: this.newPath(), watch: true })],
        [
          3,
          () => ({
            op: "multiRead",
            parts: dice.list(5, () => pathRead(dice.oneIn(30) ? ["exists"] : ["getData", "getChildren"])),
          }),
        ],
        [
          5,
          () => ({ op: dice.pick(["getACL", "getACL", "getAllChildrenNumber"] as const), path: this.path() }),
        ],
        [2, () => ({ op: "getEphemerals", path: dice.pick(["/", "/", "/a", "/a/", "/b", this.path()]) })],
        [3, () => watchOp("addWatch", 0, 1)],
        [3, () => watchOp("checkWatches", 1, 5)],
        [3, () => watchOp("removeWatches", 1, 5)],
        [1, () => ({ op: "getData", path: "/zookeeper/config", watch: true })],
        [1, () => this.setWatches(this.state().zxid)],
      ]),
    );
  }

  auth(): Request {
    const { dice } = this;
    const scheme = dice.oneIn(8) ? dice.pick(["ip", "ip", "world", "super", "x509", "sasl"]) : "digest";
    return this.maybeTruncated({ op: "auth", scheme, credentials: dice.pick([...digests.keys()]) });
  }

  /** Sometimes the user or the password is wrong, or it answers an earlier challenge, as an eavesdropper would. */
  saslResponse(received: Uint8Array): Request {
    const { dice } = this;
    const challenge = dice.oneIn(16) ? (this.lastChallenge ?? received) : received;
    this.lastChallenge = received;
    const user = dice.oneIn(16) ? "mallory" : dice.pick([...passwords.keys()]);
    const password = dice.oneIn(16) ? "guess" : (passwords.get(user) ?? "");
    const tokens = respondTo(challenge, { user, password }, this.bytes(8));
    return tokens === undefined
      ? { op: "sasl" }
      : { op: "sasl", response: { user, password, challenge, ...tokens } };
  }

  /** @param lastZxid the client's. Half of the requests instead have a zxid at or just before a znode's last change. */
  setWatches(lastZxid: number): SetWatches {
    const { dice } = this;
    const path = this.existing();
    const { mzxid = 0, pzxid = 0 } = this.state().znodes.get(path) ?? {};
    const since = dice.oneIn(2) ? lastZxid : dice.pick([mzxid, pzxid]) - dice.below(2);
    const paths = (most: number): string[] =>
      dice.list(most, () => (dice.oneIn(2) ? path : (this.path() ?? "/")));
    const op = dice.pick(["setWatches", "setWatches2"] as const);
    return {
      op,
      since,
      data: paths(3),
      exist: paths(2),
      children: paths(3),
      persistent: paths(1),
      recursive: paths(1),
    };
  }

  /** Its first event exceeds a scaled-down `answerBytesMax`, which can close the connection in mid-request. */
  overflowingWatches(lastZxid: number): SetWatches {
    return { ...this.setWatches(lastZxid), data: [`/${"gone".repeat(500)}`], exist: ["/gone"] };
  }

  private maybeTruncated(request: Request): Request {
    return this.dice.oneIn(80) ? { ...request, isTruncated: true } : request;
  }

  private parts(): Update[] {
    const { dice } = this;
    if (dice.oneIn(2)) return dice.list(4, () => (dice.oneIn(40) ? this.setAcl() : this.update()));
    // Later parts depend on earlier ones, and the last one may fail them all.
    const path = dice.oneIn(2) ? this.newPath() : this.existing();
    const create = (at: string): Update => ({ ...this.create(), path: at });
    const remove: Update = { op: "delete", path, version: -1 };
    const set: Update = { op: "setData", path, data: this.data(), version: -1 };
    const first = this.state().znodes.has(path)
      ? dice.pick([
          [remove, create(path)],
          [set, set],
          [set, remove],
        ])
      : [{ ...create(path), flags: dice.pick([0, 0, 1, 4]) }];
    const more = dice.list(2, () => dice.pick([set, remove, create(`${path}/a`), create(`${path}/s-`)]));
    return [
      ...first,
      ...more,
      ...dice.list(1, (): Update => ({ op: "check", path, version: dice.below(3) })),
    ];
  }

  private update(): Update {
    const { dice } = this;
    const isCrowded = this.state().znodes.size > znodesMax;
    const versioned = (path: Path): { path: Path; version: number } => ({
      path,
      version: this.version(path, "version"),
    });
    return dice.weighted<Update>([
      [isCrowded ? 6 : 20, () => this.create()],
      [isCrowded ? 24 : 8, () => ({ op: "delete", ...versioned(this.path()) })],
      [12, () => ({ op: "setData", data: this.data(), ...versioned(this.path()) })],
      [3, () => this.renewTtl()],
      [3, () => ({ op: "check", ...versioned(this.path()) })],
      [
        1,
        () => {
          const quota = { path: dice.pick(quotaPaths), data: utf8(dice.pick(quotas)) };
          return dice.oneIn(2)
            ? { op: "setData", ...quota, version: -1 }
            : { op: "create", ...quota, acl: everyone, flags: 0, ttl: 0 };
        },
      ],
    ]);
  }

  /** Modifies a TTL znode, which restarts its TTL. */
  private renewTtl(): Update {
    const [path, data] = [`/ttl${this.dice.below(2)}`, this.data()];
    return this.state().znodes.has(path)
      ? { op: "setData", path, data, version: -1 }
      : { op: "createTTL", path, data, acl: everyone, flags: 5, ttl: this.dice.between(300, 1_500) };
  }

  private create(): Create {
    const { dice } = this;
    const op = dice.pick(["create", "create", "create2", "create2", "createContainer", "createTTL"] as const);
    const usual = op === "createTTL" ? [5, 5, 6] : op === "createContainer" ? [4] : [0, 0, 0, 1, 1, 2, 3];
    const flags = dice.oneIn(10) ? dice.between(-1, 7) : dice.pick(usual);
    const ttl = dice.oneIn(5)
      ? dice.pick([0, -1, 1, 2 ** 32 + 1, 2 ** 40 - 1, 2 ** 40])
      : dice.between(50, 3_000);
    const path = dice.oneIn(8) ? dice.pick([this.path(), dice.pick(oddPaths)]) : this.newPath();
    return { op, path, data: this.data(), acl: dice.oneIn(4) ? this.acl() : everyone, flags, ttl };
  }

  private setAcl(): Update {
    const path = this.path();
    // A restricted root would fail most other requests.
    const acl = this.dice.below(path === "/" ? 12 : 2) === 0 ? this.acl() : everyone;
    return { op: "setACL", path, acl, version: this.version(path, "aversion") };
  }

  private acl(): readonly AclEntry[] | null {
    const { dice } = this;
    const perms = (): number =>
      dice.pick([31, 1 << dice.below(5), 31 ^ (1 << dice.below(5)), dice.below(32)]);
    const entry = (): AclEntry =>
      dice.weighted<AclEntry>([
        [3, () => ({ perms: perms(), scheme: "world", id: "anyone" })],
        [3, () => ({ perms: perms(), scheme: "digest", id: dice.pick([...digests.values()]) })],
        [3, () => ({ perms: perms(), scheme: "ip", id: dice.pick([...networks.keys()]) })],
        [2, () => ({ perms: perms(), scheme: "sasl", id: dice.pick([...passwords.keys(), "CN=alice,O=a"]) })],
        [2, () => ({ perms: perms(), scheme: "x509", id: dice.pick(subjects) })],
        [2, () => ({ perms: perms(), scheme: "auth", id: dice.pick(["", null, "ignored"]) })],
      ]);
    const invalid = (): AclEntry => {
      const [scheme, id] = dice.pick([
        ["world", "someone"],
        ["digest", "alice"],
        ["digest", "a:b:c"],
        ["digest", null],
        ["super", ""],
        ["sasl", ""],
        ["x509", "alice"],
        ["provider", "sasl"],
        ["ip", null],
        ...invalidNetworks.map((network) => ["ip", network] as const),
      ] as const);
      return { perms: 31, scheme, id };
    };
    const first = entry();
    return dice.weighted<readonly AclEntry[] | null>([
      [12, () => [first, ...dice.list(2, entry)]],
      [2, () => [first, entry(), first, { ...first, perms: perms() }]],
      [
        3,
        () => Array.from({ length: dice.between(9, 12) }, () => ({ ...entry(), perms: 1 << dice.below(5) })),
      ],
      [3, () => [...dice.list(1, entry), invalid()]],
      [1, () => dice.pick([null, []])],
    ]);
  }

  private version(path: Path, of: "version" | "aversion"): number {
    const znode = this.state().znodes.get(path ?? "");
    const current = znode?.[of] ?? 0;
    return this.dice.oneIn(5)
      ? this.dice.pick([current - 1, current + 1, 0, -2, znode?.version ?? 0])
      : this.dice.pick([-1, current]);
  }

  private data(): Uint8Array | null {
    const { dice } = this;
    return dice.oneIn(10) ? null : this.bytes(dice.oneIn(150) ? dice.between(4_000, 5_000) : dice.below(20));
  }

  private bytes(length: number): Uint8Array {
    const first = this.dice.below(256);
    return new Uint8Array(length).map((_, at) => first + at * 7);
  }

  private path(): Path {
    const { dice } = this;
    const path = dice.weighted<Path>([
      [10, () => this.existing()],
      [7, () => dice.pick(this.recent)],
      [1, () => this.newPath()],
      [1, () => dice.pick(oddPaths)],
      [1, () => parentPath(dice.pick(this.recent))],
    ]);
    if (path !== null && isValidPath(path)) this.recent = [...this.recent.slice(-3), path];
    return path;
  }

  private existing(): string {
    const { dice } = this;
    const path = dice.pick([...this.state().znodes.keys()]);
    const isRare = path.startsWith("/zookeeper")
      ? !dice.oneIn(4)
      : largePaths.includes(path) && !dice.oneIn(60);
    return isRare ? `/${dice.pick(names)}` : path;
  }

  private newPath(): string {
    const { dice } = this;
    const parent = dice.oneIn(3) ? dice.pick(this.recent) : this.existing();
    const path = `${parent === "/" || dice.oneIn(6) ? "" : parent}/${dice.pick(names)}`;
    this.recent = [...this.recent.slice(-3), path];
    return path;
  }
}
