import { nodeId } from "#core/base/brand";
import { type FaultCode, LogError } from "#core/base/errors";
import { type Micros, second } from "#core/base/units";
import { type AppendResult, type CancelHandle, Client, type ClientPorts } from "#core/client/client";
import { type ClientConfig, clientConfig } from "#core/client/client-config";
import { bytes } from "../commitlog/log-builder.ts";
import { FakeClock, FakeNetwork, fakeRandom } from "./fake-world.ts";
import { addressOf, group, refuse, type Script, ScriptedNode } from "./scripted-node.ts";

/** The result of a call. Undefined while the call is pending. */
export interface Outcome<T> {
  value?: T;
  error?: LogError;
  /** How often the callback ran. More than once is a bug. */
  told: number;
  handle: CancelHandle;
}

/** A client and scripted nodes on a private clock and network. */
export class Harness {
  readonly clock = new FakeClock();
  readonly network: FakeNetwork = new FakeNetwork(this.clock);
  readonly nodes: ScriptedNode[];
  readonly client: Client;
  drains = 0;

  /** Nodes n0, n1, ... with the scripts; the client tries them in any order. */
  constructor(
    scripts: readonly (Script | "absent")[],
    parts: Partial<ClientConfig> = {},
    seed = 1,
    provenAt: ClientPorts["provenAt"] = () => undefined,
  ) {
    this.nodes = [];
    const peers = scripts.map((script, i) => {
      if (script !== "absent") this.nodes[i] = new ScriptedNode(this.network, `n${i}`, script);
      return { node: nodeId(`n${i}`), address: addressOf(`n${i}`) };
    });
    const config = clientConfig({ group, peers, ...parts });
    const ports = { clock: this.clock, network: this.network, random: fakeRandom(seed), provenAt };
    this.client = new Client(config, ports, { drained: () => this.drains++ });
  }

  node(i: number): ScriptedNode {
    return this.nodes[i] as ScriptedNode;
  }

  append(text: string | readonly string[], timeout: Micros = 5 * second): Outcome<AppendResult> {
    const bodies = (typeof text === "string" ? [text] : text).map(bytes);
    return this.call((done) => this.client.append(bodies, { timeout }, done));
  }

  call<T>(begin: (done: (error: Error | undefined, value: T) => void) => CancelHandle): Outcome<T> {
    const outcome: Outcome<T> = { told: 0, handle: { cancel: () => {} } };
    let inside = true;
    outcome.handle = begin((error, value) => {
      if (inside) throw new Error("a completion came inside the call");
      outcome.told += 1;
      if (error === undefined) outcome.value = value;
      else outcome.error = error as LogError;
    });
    inside = false;
    return outcome;
  }

  run(micros: Micros): void {
    this.clock.run(micros);
  }
}

export function codeOf(outcome: Outcome<unknown>): FaultCode | "ok" | "waiting" {
  if (outcome.told === 0) return "waiting";
  return outcome.error instanceof LogError ? outcome.error.code : "ok";
}

export const notLeader: Script = refuse("not-leader");

/** A client picks its first node at random. Yields harnesses until each node has been the first one. */
export function* withEachFirstNode(
  scripts: () => ConstructorParameters<typeof Harness>[0],
  parts: Partial<ClientConfig> = {},
): Generator<Harness> {
  const untried = new Set(scripts().map((_, n) => addressOf(`n${n}`)));
  for (let seed = 1; untried.size > 0; seed++) {
    if (seed > 100) throw new Error(`no client started with ${[...untried]}`);
    const harness = new Harness(scripts(), parts, seed);
    yield harness;
    untried.delete(harness.network.dialled[0]);
  }
}
