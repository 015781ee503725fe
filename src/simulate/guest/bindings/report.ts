import type { Guest } from "../guest.ts";
import type { Binding } from "../internals.ts";
import { memoryUsage } from "./memory.ts";
import { copyOf } from "./parts.ts";

/** `process.report`, from which packages learn the C library in order to choose a native addon. */
export function reportBinding(guest: Guest): Binding {
  const { process, host } = guest;
  const settings: Binding = { Directory: "", Filename: "", Signal: "SIGUSR2" };
  const binding: Binding = {};
  for (const key of Object.keys(copyOf("report"))) {
    const [, verb, name = ""] = /^(get|should|set)(.*)/.exec(key) ?? [];
    if (verb === "set") binding[key] = (value: unknown) => Reflect.set(settings, name, value);
    else if (verb !== undefined) binding[key] = () => settings[name] ?? false;
  }
  const getReport = (): string =>
    JSON.stringify({
      header: {
        ...{ event: "JavaScript API", trigger: "GetReport", processId: process.pid, host: host.name },
        ...{
          cwd: guest.cwd,
          commandLine: process.argv,
          nodejsVersion: process.version,
          componentVersions: process.versions,
        },
        ...{ glibcVersionRuntime: "2.36", glibcVersionCompiler: "2.28", wordSize: 64 },
        ...{ arch: process.arch, platform: "linux", osName: "Linux" },
      },
      javascriptHeap: { totalMemory: memoryUsage.heapTotal, usedMemory: memoryUsage.heapUsed },
      libuv: [],
      workers: [],
      environmentVariables: process.env,
      sharedObjects: ["/lib/x86_64-linux-gnu/libc.so.6"],
    });
  return { ...binding, getReport };
}
