import { sameBytes } from "#core/base/bytes";
import type { WireConnection } from "#core/io/wire";
import { entryHeadOf } from "#core/ledger/protocol/entry";
import { bookieProtocol, decodeRequest, encodeResponse } from "#core/ledger/protocol/frames";
import {
  type AddRequest,
  asksIdentity,
  type BookieRequest,
  type ReadRequest,
} from "#core/ledger/protocol/request";
import type { BookieResponse } from "#core/ledger/protocol/response";
import type { Status } from "#core/ledger/protocol/status";
import type { SimProcess } from "#sim/world/process";
import type { LedgerWorld } from "./ledger-world.ts";

interface StoredLedger {
  readonly masterKey: Uint8Array;
  readonly entries: Map<number, Uint8Array>;
  fenced: boolean;
  lac: number;
  lacBody?: Uint8Array;
}

/**
 * An in-memory bookie with the rules that a ledger client relies on: a fenced ledger accepts only recovery
 * writes, and writing or fencing requires the master key. Stored data survives a crash.
 */
export class MemoryBookie {
  readonly id: string;
  readonly machine: SimProcess;
  readonly ledgers = new Map<bigint, StoredLedger>();
  /** The requests received, in order. */
  readonly requests: BookieRequest[] = [];
  /** Overrides the status of a response. Undefined gives the normal response, and "silence" gives none. */
  whim: (request: BookieRequest) => Status | "silence" | undefined = () => undefined;
  /** Microseconds that each add takes. The adds are stored one after another. */
  addTime = 0;
  private busyUntil = 0;
  private readonly world: LedgerWorld;
  private readonly root: string;
  private readonly polls = new Set<() => void>();

  constructor(world: LedgerWorld, number: number, root = "/ledgers") {
    this.world = world;
    this.root = root;
    this.id = `10.0.1.${number}:3181`;
    this.machine = world.machine(`b${number}`);
    world.world.network.assignAddress(this.id, this.machine);
    this.serve();
  }

  private serve(): void {
    const options = { address: this.id, protocol: bookieProtocol, connectionsMax: 100 };
    const accept = (connection: WireConnection) => ({
      frame: (frame: Uint8Array) => this.receive(connection, decodeRequest(frame.slice())),
      drained: () => undefined,
      closed: () => undefined,
      ended: () => connection.close(),
    });
    this.world.world.wirePort(this.machine).listen(options, accept, (error) => {
      if (error !== undefined) throw error;
    });
    this.register("available");
  }

  private register(where: "available" | "available/readonly"): void {
    this.unregister();
    this.world.tree.nodes.set(`${this.root}/${where}/${this.id}`, {
      data: new Uint8Array(0),
      version: 0,
      counter: 0,
    });
  }

  private unregister(): void {
    for (const where of ["available", "available/readonly"])
      this.world.tree.nodes.delete(`${this.root}/${where}/${this.id}`);
  }

  crash(how: "kill" | "power" = "kill"): void {
    this.machine.up = false;
    this.machine.machineUp = how === "kill";
    this.world.world.network.onProcessExit(this.machine, how);
    this.polls.clear();
    this.unregister();
  }

  restart(): void {
    this.world.world.begin(this.machine);
    this.serve();
  }

  /** From now on, the bookie accepts only recovery writes. */
  turnReadOnly(): void {
    this.register("available/readonly");
    this.whim = (request) => (request.type === "add" && request.priority !== 100 ? "EREADONLY" : undefined);
  }

  has(ledgerId: bigint, entryId: number): boolean {
    return this.ledgers.get(ledgerId)?.entries.has(entryId) === true;
  }

  private receive(connection: WireConnection, request: BookieRequest): void {
    // Like Apache's bookies, it ignores the request for its identity.
    if (asksIdentity(request))
      return void connection.send(
        encodeResponse({ type: "bookie-info", txnId: request.txnId, status: "EOK" }),
      );
    this.requests.push(request);
    if (request.type !== "add" || this.addTime === 0) return this.execute(connection, request);
    const clock = this.world.world.clock(this.machine);
    const { now } = this.world.world.scheduler;
    this.busyUntil = Math.max(this.busyUntil, now) + this.addTime;
    clock.at(clock.monotonic() + this.busyUntil - now, () => this.execute(connection, request));
  }

  private execute(connection: WireConnection, request: BookieRequest): void {
    const whim = this.whim(request);
    if (whim === "silence") return;
    const send = (response: BookieResponse): void => void connection.send(encodeResponse(response));
    if (whim !== undefined)
      return send({ ...this.answer(undefined, request), status: whim } as BookieResponse);
    const ledger = "ledgerId" in request ? this.ledgers.get(request.ledgerId) : undefined;
    const isWaiting =
      request.type === "read" && request.flag === "ENTRY_PIGGYBACK" && ledger?.lac === request.previousLac;
    if (!isWaiting) return send(this.answer(ledger, request));
    const clock = this.world.world.clock(this.machine);
    const end = (): void => {
      if (!this.polls.delete(end)) return;
      timer.cancel();
      send(this.answer(ledger, request));
    };
    const timer = clock.at(clock.monotonic() + (request.timeoutMs ?? 0) * 1_000, end);
    this.polls.add(end);
  }

  private answer(ledger: StoredLedger | undefined, request: BookieRequest): BookieResponse {
    const { txnId } = request;
    switch (request.type) {
      case "add":
        return { type: "add", ...idsOf(request), status: this.add(ledger, request) };
      case "read":
        return this.read(ledger, request);
      case "write-lac": {
        const { ledgerId, lac, body } = request;
        if (ledger !== undefined) {
          ledger.lacBody = body;
          this.learn(ledger, lac);
        }
        return { type: "write-lac", txnId, ledgerId, status: "EOK" };
      }
      case "read-lac": {
        const last = Math.max(-1, ...(ledger?.entries.keys() ?? []));
        const lastEntryBody = ledger?.entries.get(last);
        const status = lastEntryBody === undefined ? "ENOENTRY" : "EOK";
        return {
          type: "read-lac",
          txnId,
          ledgerId: request.ledgerId,
          status,
          lacBody: ledger?.lacBody,
          lastEntryBody,
        };
      }
      case "force":
        return { type: "force", txnId, ledgerId: request.ledgerId, status: "EOK" };
      default:
        return { type: "bare", txnId, status: "EBADREQ", operation: 12 };
    }
  }

  private learn(ledger: StoredLedger, lac: number): void {
    if (lac <= ledger.lac) return;
    ledger.lac = lac;
    for (const end of [...this.polls]) end();
  }

  private add(ledger: StoredLedger | undefined, request: AddRequest): Status {
    const { ledgerId, entryId, masterKey, body, flag } = request;
    const stored = ledger ?? { masterKey, entries: new Map<number, Uint8Array>(), fenced: false, lac: -1 };
    if (!sameBytes(stored.masterKey, masterKey)) return "EUA";
    if (stored.fenced && flag !== "RECOVERY_ADD") return "EFENCED";
    this.ledgers.set(ledgerId, stored);
    if (!stored.entries.has(entryId)) stored.entries.set(entryId, body);
    this.learn(stored, entryHeadOf(body)?.lastAddConfirmed ?? -1);
    return "EOK";
  }

  private read(ledger: StoredLedger | undefined, request: ReadRequest): BookieResponse {
    const { ledgerId, entryId, masterKey, flag, previousLac } = request;
    const ids = { type: "read" as const, ...idsOf(request) };
    let held = ledger;
    if (flag === "FENCE_LEDGER") {
      if (masterKey === undefined) return { ...ids, status: "EUA" };
      held ??= { masterKey, entries: new Map(), fenced: true, lac: -1 };
      if (!sameBytes(held.masterKey, masterKey)) return { ...ids, status: "EUA" };
      held.fenced = true;
      this.ledgers.set(ledgerId, held);
    }
    if (held === undefined) return { ...ids, status: "ENOLEDGER" };
    const isPoll = flag === "ENTRY_PIGGYBACK" && previousLac !== undefined;
    if (isPoll && held.lac <= previousLac) return { ...ids, status: "EOK", maxLac: held.lac };
    const wanted = isPoll ? previousLac + 1 : entryId === -1 ? Math.max(...held.entries.keys()) : entryId;
    const body = held.entries.get(wanted);
    if (body === undefined && !isPoll) return { ...ids, status: "ENOENTRY" };
    return { ...ids, entryId: isPoll ? wanted : entryId, status: "EOK", body, maxLac: held.lac };
  }
}

function idsOf({ txnId, ledgerId, entryId }: { txnId: bigint; ledgerId: bigint; entryId: number }) {
  return { txnId, ledgerId, entryId };
}
