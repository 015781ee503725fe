import { inspect } from "node:util";
import { LogError } from "../../core/base/errors.ts";
import type { Application } from "../../core/commitlog/application.ts";
import { checkedObject, checkKeys } from "../clients/common/client-input.ts";
import { isApplication } from "../servers/log/load-program.ts";
import { serviceNames, withNeeded } from "../servers/one-machine/services.ts";
import type { TestClusterOptions, TestService } from "./start-cluster.ts";

export interface ClusterPlan {
  /** With those that the chosen ones include. */
  readonly services: ReadonlySet<TestService>;
  readonly nodes: number;
  /** The program of the service `log`. */
  readonly application: (() => Application) | undefined;
  readonly logLevel: string;
  /** That of the log nodes. By default, an exception in the test's own program is not hidden. */
  readonly nodeLogLevel: string;
}

function wrong(what: string, value: unknown, allowed: string): LogError {
  return new LogError("bad-configuration", `${what} is ${inspect(value, { depth: 0 })}; allowed: ${allowed}`);
}

/** @throws LogError bad-configuration. */
export function checkedChoice<T>(what: string, value: T, choices: readonly T[]): T {
  if (choices.includes(value)) return value;
  throw wrong(what, value, choices.join(", "));
}

/** A node replays its log into its program, so one that was used before would execute commands twice. */
const usedPrograms = new WeakSet<Application>();

/** @throws LogError bad-configuration. */
function checkedProgram(program: unknown): Application {
  if (!isApplication(program)) throw wrong("the result of application", program, "an instance of a program");
  if (usedPrograms.has(program))
    throw new LogError(
      "bad-configuration",
      "application returned the same program twice: create a new one in each call, as in () => new Store()",
    );
  usedPrograms.add(program);
  return program;
}

/** @throws LogError bad-configuration. */
export function checkedClusterOptions(options: TestClusterOptions): ClusterPlan {
  checkKeys(checkedObject("options", options), ["services", "nodes", "application", "logLevel"]);
  const { services = ["log"], nodes = 1, application, logLevel = "silent" } = options;
  const names: readonly TestService[] = serviceNames;
  if (!Array.isArray(services) || services.length === 0)
    throw wrong("services", services, `an array with some of ${names.join(", ")}`);
  for (const service of services) checkedChoice("a service", service, names);
  // A class is a function too, but cannot be called.
  if (application !== undefined && (typeof application !== "function" || /^class\b/.test(`${application}`)))
    throw wrong("application", application, "a function that creates the program, such as () => new Store()");
  if (application !== undefined && !services.includes("log"))
    throw new LogError("bad-configuration", 'application runs on the log: add "log" to services');
  return {
    services: new Set(withNeeded(services)),
    nodes: checkedChoice("nodes", nodes, [1, 3]),
    application: application && (() => checkedProgram(application())),
    logLevel: checkedChoice("logLevel", logLevel, ["silent", "error", "warn", "info", "debug"]),
    nodeLogLevel: options.logLevel ?? (application === undefined ? logLevel : "error"),
  };
}
