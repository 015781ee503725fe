/** The command line of `quorumlog races`. */
import { Command } from "commander";
import { commandFrom } from "../../prod/platform/process/invocation.ts";
import { quoted } from "../../prod/platform/process/platform.ts";
import { splitWords } from "../../simulate/first-test/start-up.ts";
import { durationMs, matching, wholeNumber } from "../command/commander.ts";
import { repeatable, type ServiceOptions, withServiceArguments } from "../sim/service-arguments.ts";

export interface RacesOptions extends ServiceOptions {
  readonly requests: string;
  readonly site?: string;
  readonly skip?: readonly string[];
  readonly header?: readonly string[];
  readonly setup?: string;
  readonly worker?: readonly string[];
  readonly crashes?: boolean;
  readonly schema?: readonly string[];
  readonly standIn?: readonly string[];
  readonly alias?: readonly string[];
  readonly port?: number;
  readonly instances?: number;
  readonly ignore?: readonly string[];
  readonly accept?: readonly string[];
  readonly only?: string;
  /** In milliseconds. */
  readonly budget?: number;
  readonly seed?: number;
  readonly report?: string;
  readonly json?: boolean;
}

export function racesProgram(): Command {
  const route = matching(/^([A-Z]+ )?\/\S*$/, 'a path such as /metrics or "GET /app/*"');
  const header = matching(/^[\w-]+:[ -~]*$/, '"NAME: VALUE"');
  const withUnit = matching(/^\d+[sm]$/, "a time such as 90s or 5m");
  return withServiceArguments(new Command("quorumlog races"))
    .description(
      "Run pairs of a service's requests concurrently, and report outcomes that no serial order produces. " +
        "The service runs only in a simulation.",
    )
    .requiredOption("--requests <file>", "a HAR file from a browser, or a module that exports a function")
    .option("--site <host>", "the service's host and port in the HAR file (default: detected)")
    .option("--skip <route>", 'omit recorded requests, such as "GET /app/*"; repeatable', repeatable(route))
    .option(
      "--header <header>",
      'add a header to recorded requests, such as "Authorization: Token {token}"; repeatable',
      repeatable(header),
    )
    .option("--setup <file>", "a module whose function creates fixtures before the requests")
    .option(
      "--worker <command>",
      'a background worker, such as ./worker.js or "ROLE=mail ./worker.js --queue mail"; repeatable',
      repeatable(),
    )
    .option("--crashes", "also kill the service after each write, restart it, and repeat the request or job")
    .option(
      "--schema <path>",
      "an SQL file or directory for PostgreSQL; repeatable (default: detected)",
      repeatable(),
    )
    .option(
      "--stand-in <host[=file]>",
      "an outside service, which answers with {} or with the JSON in a file; repeatable",
      repeatable(),
    )
    .option(
      "--alias <package=other>",
      "replace a package, such as a native addon; repeatable",
      repeatable(matching(/^[^=]+=./, "PACKAGE=OTHER")),
    )
    .option("--port <port>", "the service's port, if it has several", wholeNumber(1, 65_535))
    .option("--instances <count>", "1, or 2 to run the service and each worker twice", wholeNumber(1, 2))
    .option(
      "--ignore <name>",
      "a table or table.column whose differences do not matter; repeatable",
      repeatable(),
    )
    .option(
      "--accept <finding>",
      "the name of a known finding that does not fail the run; repeatable",
      repeatable(),
    )
    .option("--only <finding>", "replay only the finding with this name")
    .option("--budget <time>", "stop searching after this much real time, such as 5m", (text) =>
      durationMs(withUnit(text)),
    )
    .option("--seed <number>", "the seed of the simulation", wholeNumber(0))
    .option("--report <file>", "the HTML page to write (default: in ./failures)")
    .option("--json", "print the summary as JSON")
    .addHelpText(
      "after",
      "\nExit codes: 0 no race was found; 1 a race was found; 2 nothing was tested, because the service or a request failed.",
    );
}

const secretName = /secret|passw|token|key|credential|auth|cookie|salt/i;

/** The command that repeats this search, or one of its findings, with `***` for credentials. */
export function repeatCommand(argv: readonly string[], only: string | undefined): string {
  const end = argv.includes("--") ? argv.indexOf("--") : argv.length;
  const kept = argv
    .slice(0, end)
    .filter(
      (word, index) => only === undefined || !(/^--only(=|$)/.test(word) || argv[index - 1] === "--only"),
    );
  const words = [...kept, ...(only === undefined ? [] : ["--only", only]), ...argv.slice(end)];
  return `${commandFrom(process.cwd())} races ${masked(words).map(quoted).join(" ")}`;
}

function masked(words: readonly string[]): string[] {
  return words.map((word, index) => {
    const previous = words[index - 1] ?? "";
    const option = word.startsWith("--worker=") ? "--worker=" : "";
    if (option !== "" || previous === "--worker") {
      const parts = masked(splitWords(word.slice(option.length)));
      return option + parts.map((part) => (/\s/.test(part) ? `"${part}"` : part)).join(" ");
    }
    if (/^--[\w-]+$/.test(previous) && secretName.test(previous) && !word.startsWith("-")) return "***";
    const [, name = "", value = ""] = /^((?:--(?:env|header)=)?[\w-]+(?:=|: *))(.+)$/s.exec(word) ?? [];
    const isSecret = secretName.test(name) && !/^(\w+ )?\{[\w.-]+\}$/.test(value);
    return isSecret ? `${name}***` : word.replace(/(:\/\/[^:/@]*:)[^/]+@/, "$1***@");
  });
}
