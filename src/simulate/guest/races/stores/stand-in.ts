/** The state of a stand-in, and the calls that may have changed something in the service that it stands for. */
// biome-ignore-all lint/correctness/useYield: This store answers without waiting.
import { deserialize, serialize } from "node:v8";
import type { StandInCall } from "../../run/stand-in.ts";
import type { Supervisor } from "../../run/supervisor.ts";
import { pathPattern } from "../names.ts";
import type { Task } from "../task.ts";
import type { Changes, Footprint, Item, Row, Store } from "./store.ts";

interface StateOrCall extends Item {
  readonly state?: Buffer;
}

export class StandInStore implements Store<StateOrCall> {
  readonly kind = "stand-in";
  readonly target: string;
  private readonly supervisor: Supervisor;
  private state: StateOrCall | undefined;
  private readonly calls: StateOrCall[] = [];
  /** Since the last `apply`. A provider executes only the first call with each. */
  private readonly idempotencyKeys = new Set<string>();

  constructor(target: string, supervisor: Supervisor) {
    this.target = target;
    this.supervisor = supervisor;
  }

  *watch(): Task {
    this.state ??= this.readState();
    this.supervisor.onStandInCall = (call) => this.record(call);
  }

  *takeChanges(): Task<Changes<StateOrCall>> {
    const removed = this.state === undefined ? [] : [this.state];
    this.state = this.readState();
    return { removed, added: [this.state, ...this.calls.splice(0)] };
  }

  *apply({ added }: Changes<StateOrCall>): Task {
    this.idempotencyKeys.clear();
    for (const item of added) {
      if (item.state === undefined) continue;
      this.supervisor.replaceStandInState(deserialize(item.state));
      this.state = this.readState();
    }
  }

  footprint(text: string): Footprint {
    return callFootprint(this.target, text);
  }

  private record({ method, url, body, idempotencyKey }: StandInCall): void {
    if (/^(GET|HEAD|OPTIONS)$/.test(method) || this.idempotencyKeys.has(idempotencyKey ?? "")) return;
    if (idempotencyKey) this.idempotencyKeys.add(idempotencyKey);
    const isForm = /^[^\s{[=&]+=\S*$/.test(body);
    const cells = { method, path: url, body: isForm ? Object.fromEntries(new URLSearchParams(body)) : body };
    this.calls.push({ id: `${method} ${url} ${body}`, rows: () => [{ table: this.target, cells }] });
  }

  private readState(): StateOrCall {
    const state = serialize(this.supervisor.standInState);
    const rows = (): Row[] =>
      Object.entries(deserialize(state)).flatMap(([name, value]) => {
        const isCollection = Array.isArray(value) || value instanceof Set || value instanceof Map;
        const elements: unknown[] = isCollection ? [...value] : [value];
        return elements.map((element) => ({ table: `${this.target} state`, cells: { [name]: element } }));
      });
    // The bytes of equal states may differ.
    return {
      id: JSON.stringify(rows(), (_, value) => (typeof value === "bigint" ? `${value}` : value)),
      state,
      rows,
    };
  }
}

/** Of an HTTP request to any host. Even a GET may change something there. @param text its method and path. */
export function callFootprint(host: string, text: string): Footprint {
  const [method, path = ""] = text.split(" ");
  return { shape: `${method} ${host}${pathPattern(path)}`, reads: [], writes: [host], locks: [] };
}
