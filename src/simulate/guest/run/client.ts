import { deserialize, serialize } from "node:v8";
import { calmSettings } from "../../../sim/faults/settings.ts";
import { DiskWorld } from "../../../sim/world/disk.ts";
import type { Guest, GuestEvents, Host } from "../guest.ts";
import { describeError } from "../process/error-text.ts";
import type { GuestProcess } from "../process/guest-process.ts";
import type { ProgramPlan } from "../protocol.ts";
import { controlsOf } from "./controls.ts";
import { freeNames } from "./free-names.ts";
import type { RunState } from "./run-state.ts";
import type { Supervisor } from "./supervisor.ts";
import { clientName } from "./timeline.ts";

const clientIp = "10.0.0.1";

type Role = "setup" | "client";

interface ClientProgram {
  readonly run: RunState;
  readonly supervisors: ReadonlyMap<string, Supervisor>;
  readonly role: Role;
  readonly program: ProgramPlan;
  returned(value: unknown): void;
  failed(message: string, detail: string): void;
}

/** The client's machine, for a search that decides when the script runs. */
export interface ClientMachine {
  /** @returns a function that ends its process. */
  runScript(returned: () => void, failed: ClientProgram["failed"]): () => void;
  /** Starts a process that runs no code of the user's, and never exits. */
  startIdle(started: (guest: Guest) => void): void;
}

/**
 * Creates the client's machine, which no crash or disk fault affects.
 * @returns a function that starts the setup, if there is one, and then the client. Each is a process of its own.
 */
export function createClient(run: RunState, supervisors: ReadonlyMap<string, Supervisor>): () => void {
  const { world, plan } = run;
  const process = world.process(clientName);
  world.begin(process);
  world.network.assignAddress(`${clientIp}:0`, process);
  run.peers.set(clientName, { ip: clientIp, process });

  let disk: DiskWorld | undefined;
  const hostOf = (program: ProgramPlan): Host => {
    disk ??= new DiskWorld(world.scheduler, process, { ...world, settings: calmSettings() });
    return run.hostOf(clientName, program, disk);
  };
  const start = (
    role: Role,
    program: ProgramPlan,
    returned: ClientProgram["returned"],
    failed: ClientProgram["failed"] = (message, detail) => run.fail("client", clientName, message, detail),
  ): GuestProcess => runProgram({ run, supervisors, role, program, returned, failed }, hostOf(program));
  const machine: ClientMachine = {
    runScript(returned, failed) {
      const guest = start("client", plan.client, returned, failed);
      return () => run.retire(guest);
    },
    startIdle(started) {
      const events = run.eventsOf(clientName, { exited: () => undefined, listening: () => undefined });
      const guest = run.spawn(
        hostOf({ ...plan.client, execArgv: [], env: {} }),
        world.clock(process),
        events,
      );
      guest.start("export {};", () => {
        guest.ref();
        started(guest);
      });
    },
  };
  const startClient = (): void => {
    if (run.races !== undefined) return run.races.start(machine, supervisors);
    start("client", plan.client, (value) => {
      run.returned = { value, at: run.now };
    });
  };
  const { setup } = plan;
  if (setup === undefined) return startClient;
  return () =>
    void start("setup", setup, (value) =>
      run.after(0, () => {
        run.prepared = value;
        run.endSetup();
        startClient();
      }),
    );
}

function runProgram(
  { run, supervisors, role, program, returned, failed }: ClientProgram,
  host: Host,
): GuestProcess {
  const fail = (text: string, detail: string): void => failed(`The ${role} ${text}`, detail);
  const threw = (error: ReturnType<typeof describeError>): void =>
    fail(`threw ${error.message}`, error.detail);
  let isScript = true;
  const exited: GuestEvents["exited"] = (code, error) => {
    if (error !== undefined) threw(error);
    else if (code === 0 && isScript) returned(undefined);
    else fail(`exited with code ${code} before it returned`, "");
  };
  const onReturned = (guest: GuestProcess, value: unknown): void => {
    // A client catches the errors of its requests, and so also those of a variable from its test file.
    const unknown = freeNames(program.source ?? "").find((name) => !(name in guest.realm.global));
    if (unknown !== undefined)
      fail("refers to a variable that it cannot reach", `ReferenceError: ${unknown} is not defined`);
    if (run.pendingChecks > 0)
      fail("returned before a check of its history had completed", "Is an `await` missing?");
    if (run.pendingLoops > 0)
      fail("returned before sim.clients had completed a step", "Is an `await` missing?");
    try {
      if (guest.alive) returned(copyOf(value));
    } catch (error) {
      const { message } = describeError(error);
      const hint = message.includes("Promise") ? " Is an `await` missing?" : "";
      fail("returned a value that cannot be copied out of the simulation", `${message}${hint}`);
    }
    guest.atTurnEnd(() => run.retire(guest));
  };

  // The module may be `node:assert`, or the code under test.
  const imported = (): void => {
    run.timeline.activity.mayHaveChecked = true;
  };
  const events = { ...run.eventsOf(clientName, { exited, listening: () => undefined }), imported };
  const guest = run.spawn(host, run.world.clock(host.process), events);
  guest.start(program.source, ({ default: main }) => {
    // A module that exports no function is a script, which ends when its process exits.
    if (typeof main !== "function") return;
    isScript = false;
    // A test runner would keep the process alive too, so unreferenced timers fire.
    guest.ref();
    const result = main(controlsOf(run, guest, supervisors));
    guest.realm.when(
      result,
      (value) => onReturned(guest, value),
      (error) => guest.alive && threw(describeError(error)),
    );
  });
  return guest;
}

/** These keep their state in private fields, so they would silently be copied as empty objects. */
const opaque = /^\[object (Response|Request|Headers|URL|URLSearchParams|Blob|File|ReadableStream)\]$/;

/** @throws if the value is not plain data. */
function copyOf(value: unknown): unknown {
  const copy: unknown = deserialize(serialize(value));
  const objects = new Set([value]);
  for (const one of objects) {
    if (typeof one !== "object" || one === null || ArrayBuffer.isView(one)) continue;
    const [, name] = opaque.exec(Object.prototype.toString.call(one)) ?? [];
    if (name !== undefined) throw new TypeError(`a ${name} is not plain data. Return its contents instead.`);
    for (const child of Object.values(one)) if (typeof child === "object") objects.add(child);
  }
  return copy;
}
